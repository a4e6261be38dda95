package main

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// partialDots emits the kernel for PartialDots. Its four partial sums are one AVX2 vector, so
// processors with AVX-512 use the same version.
func (g *generator) partialDots() {
	if g.wide() {
		return
	}
	const rows, lanes = 4, 4
	g.begin("partialDots", "func(sums *[4][4]float64, x, rows []float64, stride int)",
		"implements PartialDots for an x that is not empty.")
	x, n, first := g.GP64(), g.GP64(), g.GP64()
	g.Load(g.Param("x").Base(), x)
	g.Load(g.Param("x").Len(), n)
	g.Load(g.Param("rows").Base(), first)
	stride := g.word("stride")
	g.SHLQ(operand.Imm(3), stride)
	matrix := g.rowsAt(first, stride, rows)
	var sums []reg.VecVirtual
	for range rows {
		sums = append(sums, g.zero())
	}
	loop := g.label("loop")
	g.Label(loop)
	factor := g.load(operand.Mem{Base: x})
	for i, sum := range sums {
		product := g.vec()
		g.VMULPD(matrix.row(i), factor, product)
		g.VADDPD(product, sum, sum)
	}
	g.ADDQ(operand.I32(g.bytes()), x)
	g.ADDQ(operand.I32(g.bytes()), matrix.base)
	g.SUBQ(operand.I32(lanes), n)
	g.JGT(operand.LabelRef(loop))
	dst := operand.Mem{Base: g.word("sums")}
	for i, sum := range sums {
		g.store(sum, dst.Offset(i*g.bytes()))
	}
	g.end()
}
