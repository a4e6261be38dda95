package main

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// quantiseRow emits the kernel that finds a row's scale and quantises the row in one call.
func (g *generator) quantiseRow() {
	g.begin("quantiseRow", "func(q []int8, x []float32) float32", "implements path.quantiseRow.")
	q, x, last := g.GP64(), g.GP64(), g.GP64()
	g.Load(g.Param("q").Base(), q)
	g.Load(g.Param("x").Base(), x)
	g.Load(g.Param("x").Len(), last)
	g.SUBQ(operand.I32(g.width), last)
	// The last vector ends with the row and may overlap the previous one, so no mask is needed.
	each := func(step func(from, to operand.Mem)) {
		at, loop := g.GP64(), g.label("loop")
		stepAt := func(i reg.Register) {
			step(operand.Mem{Base: x, Index: i, Scale: 4}, operand.Mem{Base: q, Index: i, Scale: 1})
		}
		g.XORQ(at, at)
		g.Label(loop)
		stepAt(at)
		g.ADDQ(operand.I32(g.width), at)
		g.CMPQ(at, last)
		g.JLT(operand.LabelRef(loop))
		stepAt(last)
	}
	top, magnitude, v := g.zero(), g.words(1<<31-1), g.vec()
	larger := func(x, y, dst reg.Register) { g.VPMAXSD(x, y, dst) } // as in maxAbs
	each(func(from, _ operand.Mem) {
		g.and(from, magnitude, v)
		larger(v, top, top)
	})
	scale, inverse := g.fold(top, larger), g.float32s(1)
	g.VDIVSS(g.float32s(127).AsX(), scale.AsX(), scale.AsX())
	g.VDIVSS(scale.AsX(), inverse.AsX(), inverse.AsX())
	g.VBROADCASTSS(inverse.AsX(), inverse)
	each(func(from, to operand.Mem) {
		g.VMULPS(from, inverse, v)
		g.VCVTPS2DQ(v, v)
		g.storeBytes(v, to)
	})
	g.returnWord(scale)
}

// rowInt8 emits the AVX2 kernel that multiplies one row by all panels of a weight matrix.
func (g *generator) rowInt8() {
	g.begin("rowInt8", "func(dst []int32, a []int8, packed []int32)", "implements path.rowInt8.")
	dst, n, first, end, panel := g.GP64(), g.GP64(), g.GP64(), g.GP64(), g.GP64()
	g.Load(g.Param("dst").Base(), dst)
	g.Load(g.Param("dst").Len(), n)
	g.Load(g.Param("a").Base(), first)
	g.Load(g.Param("a").Len(), end)
	g.Load(g.Param("packed").Base(), panel)
	g.ADDQ(first, end)
	ones := g.words(0x00010001)
	g.byVectors(n, []int{2, 1}, func(vectors int) {
		s := stripes{generator: g, tile: tile{rows: 1, vectors: vectors}, form: "Signed", ones: ones,
			a: rowsAt{base: g.copyOf(first)}, weights: g.copyOf(panel), acc: [][]reg.VecVirtual{nil}}
		for range vectors {
			s.acc[0] = append(s.acc[0], g.zero())
		}
		mask, loop := g.mask, g.label("loop")
		g.mask = nil // panels are padded, so only the store needs a mask
		g.Label(loop)
		s.step(0)
		g.ADDQ(operand.Imm(panelRow), s.weights)
		g.ADDQ(operand.Imm(4), s.a.base)
		g.CMPQ(s.a.base, end)
		g.JNE(operand.LabelRef(loop))
		g.mask = mask
		for _, v := range s.acc[0] {
			g.store(v, operand.Mem{Base: dst})
			g.ADDQ(operand.I32(g.bytes()), dst)
		}
		if vectors == 2 {
			g.LEAQ(s.weight(0, 0), panel) // the next panel
		} else {
			g.ADDQ(operand.I32(g.bytes()), panel) // the second half of this panel
		}
	})
	g.end()
}
