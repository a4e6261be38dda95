package main

import (
	"math"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// rowwise emits the kernels for layer normalisation and attention.
func (g *generator) rowwise() {
	g.each("shift", "dst", "a", "computes dst += a.", 4, func() func(w *walk) {
		a := g.scalar("a")
		return func(w *walk) {
			v := w.get("dst")
			g.VADDPS(a, v, v)
			w.put(v, "dst")
		}
	})
	g.each("affine", "dst weight bias", "a", "computes dst = a·dst·weight + bias.", 4, func() func(w *walk) {
		a := g.scalar("a")
		return func(w *walk) {
			v := w.get("dst")
			g.VMULPS(a, v, v)
			g.VFMADD213PS(w.get("bias"), w.get("weight"), v)
			w.put(v, "dst")
		}
	})
	if !g.wide() { // Generate softmaxRows only for AVX2. Processors with AVX-512 use the same version.
		g.softmaxRows()
	}
}

// softmaxRows emits the kernel for SoftmaxRows. It makes three passes over all rows, so that the
// processor can overlap the work on consecutive rows.
func (g *generator) softmaxRows() {
	g.begin("softmaxRows", "func(x []float32, width int)", "implements SoftmaxRows.")
	first, end, width := g.GP64(), g.GP64(), g.word("width")
	g.Load(g.Param("x").Base(), first)
	g.Load(g.Param("x").Len(), end)
	g.LEAQ(operand.Mem{Base: first, Index: end, Scale: 4}, end)
	g.SHLQ(operand.Imm(2), width)
	vectors := func(from, to reg.Register, step func(operand.Mem)) {
		at, loop := g.copyOf(from), g.label("vector")
		g.Label(loop)
		step(operand.Mem{Base: at})
		g.ADDQ(operand.I32(g.bytes()), at)
		g.CMPQ(at, to)
		g.JCS(operand.LabelRef(loop))
	}
	// rows emits a pass over all rows. It reduces each row to one value, such as its maximum, and
	// then combines every element of the row with that value, for example by subtracting it.
	rows := func(start float64, reduce, apply func(...operand.Op)) {
		row, next, loop := g.copyOf(first), g.GP64(), g.label("row")
		g.Label(loop)
		g.LEAQ(operand.Mem{Base: row, Index: width, Scale: 1}, next)
		total := g.float32s(start)
		vectors(row, next, func(m operand.Mem) { reduce(m, total, total) })
		g.fold(total, func(x, y, dst reg.Register) { reduce(x, y, dst) })
		g.VBROADCASTSS(total.AsX(), total)
		vectors(row, next, func(m operand.Mem) {
			v := g.load(m)
			apply(total, v, v)
			g.store(v, m)
		})
		g.MOVQ(next, row)
		g.CMPQ(row, end)
		g.JCS(operand.LabelRef(loop))
	}
	// Subtract each row's maximum. The maximum may ignore a NaN, but the NaN stays in the row and
	// later makes the row's sum NaN.
	rows(math.Inf(-1), g.VMAXPS, g.VSUBPS)
	exp, least := g.exponential(), g.float32s(-60)
	vectors(first, end, func(m operand.Mem) {
		v, tiny := g.load(m), g.vec()
		g.VCMPPS(operand.U8(less), least, v, tiny)
		g.VMAXPS(v, least, v) // clamp at -60, so that exp gives no subnormal results, which are slow
		exp(v)
		g.VANDNPS(v, tiny, v)
		g.store(v, m)
	})
	rows(0, g.VADDPS, g.VDIVPS)
	g.end()
}
