package main

import (
	"fmt"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// tilesNT emits the kernels that compute the matrix product A·Bᵀ when A has few rows. It also emits
// a table that lists those kernels. They are needed only for AVX2. The AVX-512 code transposes A
// instead, because masked operations are cheap on AVX-512.
func (g *generator) tilesNT() {
	if g.wide() {
		return
	}
	fmt.Fprintf(&g.tables, "\nvar tilesNT%s = []tileNT{\n", g.name)
	for rows := 1; rows <= 3; rows++ {
		name := fmt.Sprintf("tileNT%dx4", rows)
		fmt.Fprintf(&g.tables, "\t%s,\n", name+g.name)
		g.tileNT(name, rows)
	}
	fmt.Fprint(&g.tables, "}\n")
}

// tileNT emits a kernel that computes the dot products of a few rows of one matrix with groups of
// four rows of another. Each dot product is accumulated in a vector, whose lanes are summed at the
// end.
func (g *generator) tileNT(name string, rows int) {
	g.begin(name,
		"func(dst *float32, dstStride int, a *float32, aStride int, b *float32, bStride, k, count int)",
		fmt.Sprintf("adds to dst the dot products of %d rows of a with 4·count rows of b.", rows))
	dst := g.rowsAt(g.word("dst"), g.word("dstStride"), rows)
	first, aStride, bStride := g.word("b"), g.word("aStride"), g.word("bStride")
	next, loop := g.label("next"), g.label("loop")
	g.Label(next)
	a, b, k := g.rowsAt(g.word("a"), aStride, rows), g.rowsAt(g.GP64(), bStride, 4), g.word("k")
	g.MOVQ(first, b.base)
	acc := make([][4]reg.VecVirtual, rows)
	for i := range acc {
		acc[i] = [4]reg.VecVirtual{g.zero(), g.zero(), g.zero(), g.zero()}
	}
	g.Label(loop)
	var left []reg.VecVirtual
	for i := range rows {
		left = append(left, g.load(a.row(i)))
	}
	for j := range 4 {
		right := g.load(b.row(j))
		for i, x := range left {
			g.VFMADD231PS(x, right, acc[i][j])
		}
	}
	g.ADDQ(operand.I32(g.bytes()), a.base)
	g.ADDQ(operand.I32(g.bytes()), b.base)
	g.SUBQ(operand.I32(g.width), k)
	g.JGT(operand.LabelRef(loop))
	for i, v := range acc {
		g.VHADDPS(v[1], v[0], v[0])
		g.VHADDPS(v[3], v[2], v[2])
		g.VHADDPS(v[2], v[0], v[0])
		sums, high := v[0].AsX(), v[1].AsX()
		g.VEXTRACTF128(operand.U8(1), v[0], high)
		g.VADDPS(high, sums, sums)
		g.VADDPS(dst.row(i), sums, sums)
		g.VMOVUPS(sums, dst.row(i))
	}
	g.ADDQ(operand.I32(16), dst.base)
	g.LEAQ(operand.Mem{Base: first, Index: bStride, Scale: 4}, first)
	g.DECQ(g.address("count"))
	g.JNZ(operand.LabelRef(next))
	g.end()
}
