package main

import (
	"fmt"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

const panelSignature = "func(dst *float32, dstStride int, a *float32, aRow int, " +
	"b, ahead *float32, k int, alpha float32, bias *float32, flags int)"

// panelTiles emits the AVX2 matrix product kernels for a right matrix that is packed into panels,
// and a table of those kernels. A panel is a contiguous block of columns, two vectors wide.
func (g *generator) panelTiles() {
	if g.wide() {
		return
	}
	fmt.Fprintf(&g.tables, "\n// panelTiles%s is indexed by number of rows - 4.\n", g.name)
	fmt.Fprintf(&g.tables, "var panelTiles%s = [...]panelTile{\n", g.name)
	for rows := 4; rows <= 6; rows++ {
		name := fmt.Sprint("panelTile", rows)
		fmt.Fprintf(&g.tables, "\t%s%s,\n", name, g.name)
		g.panelTile(name, tile{rows: rows, vectors: 2})
	}
	fmt.Fprint(&g.tables, "}\n")
}

// panelTile emits a matrix product kernel for contiguous data. The right matrix must be contiguous
// in memory, and so must each row of the left matrix. The kernel sums in the same order as the
// general matrix product kernel.
//
// The kernel prefetches its output rows. For each row of the right matrix, it also prefetches one
// vector through its pointer argument `ahead`.
func (g *generator) panelTile(name string, t tile) {
	const unroll, line = 4, 64
	g.begin(name, panelSignature, fmt.Sprintf("computes %d rows of a panel.", t.rows))
	dst := g.rowsAt(g.word("dst"), g.word("dstStride"), t.rows)
	acc := make([][]reg.VecVirtual, t.rows)
	for i := range acc {
		g.PREFETCHT0(dst.row(i))
		acc[i] = []reg.VecVirtual{g.zero(), g.zero()}
	}
	a := g.rowsAt(g.word("a"), g.word("aRow"), t.rows)
	b, ahead, k := g.word("b"), g.word("ahead"), g.word("k")
	steps := func(n int) {
		for s := range n {
			left := g.load(operand.Mem{Base: b, Disp: 2 * s * g.bytes()})
			right := g.load(operand.Mem{Base: b, Disp: (2*s + 1) * g.bytes()})
			for i := range acc {
				x := g.vec()
				g.VBROADCASTSS(a.row(i).Offset(4*s), x)
				g.VFMADD231PS(x, left, acc[i][0])
				g.VFMADD231PS(x, right, acc[i][1])
			}
		}
		g.ADDQ(operand.I32(4*n), a.base)
		g.ADDQ(operand.I32(2*n*g.bytes()), b)
	}
	loop, rest, tail, done := g.label("loop"), g.label("rest"), g.label("tail"), g.label("done")
	g.SUBQ(operand.I32(unroll), k)
	g.JLT(operand.LabelRef(rest))
	g.Label(loop)
	for at := 0; at < unroll*g.bytes(); at += line {
		g.PREFETCHT1(operand.Mem{Base: ahead, Disp: at})
	}
	g.ADDQ(operand.I32(unroll*g.bytes()), ahead)
	steps(unroll)
	g.SUBQ(operand.I32(unroll), k)
	g.JGE(operand.LabelRef(loop))
	g.Label(rest)
	g.ADDQ(operand.I32(unroll), k)
	g.JEQ(operand.LabelRef(done))
	g.Label(tail)
	steps(1)
	g.DECQ(k)
	g.JNZ(operand.LabelRef(tail))
	g.Label(done)
	g.epilogue(t, acc)
	g.end()
}
