package main

import (
	"math"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// boosting emits the kernels that train gradient-boosted trees. They process only whole vectors,
// and at least one. A gradient and its Hessian are the low and the high half of a 64-bit lane.
func (g *generator) boosting() {
	g.logisticGradients()
	g.packGradients()
	g.groupBins()
	g.addMultiples()
	g.addInt64()
	g.branch()
}

// indexedLoop emits a loop over the slice parameter `over`, in steps of `lanes` elements. The body
// gets a function that addresses the current element of a slice parameter, given the element size.
func (g *generator) indexedLoop(
	lanes int, over string, others []string, body func(at func(param string, size uint8) operand.Mem),
) {
	bases := map[string]reg.Register{}
	for _, param := range append([]string{over}, others...) {
		bases[param] = g.Load(g.Param(param).Base(), g.GP64())
	}
	n := g.Load(g.Param(over).Len(), g.GP64())
	i := g.GP64()
	g.XORQ(i, i)
	loop := g.label("loop")
	g.Label(loop)
	body(func(param string, size uint8) operand.Mem {
		return operand.Mem{Base: bases[param], Index: i, Scale: size}
	})
	g.ADDQ(operand.I32(lanes), i)
	g.CMPQ(i, n)
	g.JLT(operand.LabelRef(loop))
}

// longs broadcasts an integer to all 64-bit lanes of a vector.
func (g *generator) longs(x uint64) reg.VecVirtual { return g.float64s(math.Float64frombits(x)) }

// short broadcasts a 16-bit argument to all 16-bit lanes of a vector.
func (g *generator) short(param string) reg.VecVirtual {
	v := g.vec()
	g.VPBROADCASTW(g.address(param), v)
	return v
}

// truncate converts float64 lanes to int32. It returns them both as a half vector, and extended
// with zeros to 64 bits.
func (g *generator) truncate(x reg.Register) (half reg.Register, long reg.VecVirtual) {
	long = g.vec()
	if g.wide() {
		half = g.ZMM().AsY()
		g.VCVTTPD2DQ(x, half)
	} else {
		half = g.YMM().AsX()
		g.VCVTTPD2DQY(x, half)
	}
	g.VPMOVZXDQ(half, long)
	return half, long
}

// portableExp emits the operations of PortableExp in package kernel, in the same order and without
// fused multiply-add.
func (g *generator) portableExp(x reg.VecVirtual) reg.VecVirtual {
	linear := func(x reg.VecVirtual, a, b float64) reg.VecVirtual {
		v := g.vec()
		g.VMULPD(g.float64s(a), x, v)
		g.VADDPD(g.float64s(b), v, v)
		return v
	}
	g.VMAXPD(g.float64s(-30), x, x) // this also replaces NaN
	g.VMINPD(g.float64s(30), x, x)
	biased, power := g.truncate(linear(x, math.Log2E, 64.5))
	g.VPADDQ(g.longs(1023-64), power, power)
	g.VPSLLQ(operand.U8(52), power, power)
	r, r2 := g.vec(), g.vec()
	g.VCVTDQ2PD(biased, r)
	g.VSUBPD(g.float64s(64), r, r)
	g.VMULPD(g.float64s(math.Ln2), r, r)
	g.VSUBPD(r, x, r)
	g.VMULPD(r, r, r2)
	series := linear(r, 1./120, 1./24)
	g.VMULPD(r2, series, series)
	g.VADDPD(linear(r, 1./6, .5), series, series)
	g.VMULPD(r2, series, series)
	g.VADDPD(g.float64s(1), r, r)
	g.VADDPD(r, series, series)
	g.VMULPD(power, series, series)
	return series
}

func (g *generator) logisticGradients() {
	g.begin("logisticGradients", "func(d []int64, logits, y []float32)",
		"computes the gradients and Hessians of the logistic loss.")
	zero, one, unit := g.zero(), g.float64s(1), g.float64s(1<<16)
	g.indexedLoop(g.width/2, "d", []string{"logits", "y"}, func(at func(string, uint8) operand.Mem) {
		x, gradient, hessian := g.vec(), g.vec(), g.vec()
		g.VCVTPS2PD(at("logits", 4), x)
		g.VSUBPD(x, zero, x)
		p := g.portableExp(x)
		g.VADDPD(one, p, p)
		g.VDIVPD(p, one, p)
		g.VCVTPS2PD(at("y", 4), gradient)
		g.VSUBPD(gradient, p, gradient)
		g.VMULPD(unit, gradient, gradient)
		g.VSUBPD(p, one, hessian)
		g.VMULPD(p, hessian, hessian)
		g.VMULPD(unit, hessian, hessian)
		_, low := g.truncate(gradient)
		_, high := g.truncate(hessian)
		g.VPADDQ(g.longs(1), high, high)
		g.VPSLLQ(operand.U8(32), high, high)
		g.or(high, low, low)
		g.store(low, at("d", 8))
	})
	g.end()
}

func (g *generator) packGradients() {
	g.begin("packGradients",
		"func(dst, d []int64, offset, dropped, hessianBits uint64) (fractions, wholes int64)",
		"packs gradients with their Hessians, and sums the squared gradients.")
	offset, dropped, bits := g.double("offset"), g.double("dropped"), g.double("hessianBits")
	one, fraction := g.longs(1), g.longs(1<<16-1)
	fractions, wholes := g.zero(), g.zero()
	g.indexedLoop(g.width/2, "dst", []string{"d"}, func(at func(string, uint8) operand.Mem) {
		d, square, part := g.load(at("d", 8)), g.vec(), g.vec()
		g.VPMULDQ(d, d, square)
		g.VPSRLQ(operand.U8(32), square, part)
		g.VPADDQ(part, wholes, wholes)
		g.VPSRLQ(operand.U8(16), square, part)
		g.and(fraction, part, part)
		g.VPADDQ(part, fractions, fractions)
		g.VPADDD(offset, d, d)
		g.VPSRAVD(dropped, d, d)
		g.VPMULDQ(one, d, part) // extend the gradient's sign
		g.VPSLLVQ(bits, part, part)
		g.VPSRLQ(operand.U8(32), d, d)
		g.VPADDQ(part, d, d)
		g.store(d, at("dst", 8))
	})
	for i, v := range []reg.VecVirtual{fractions, wholes} {
		g.Store(g.sumLongs(v), g.ReturnIndex(i))
	}
	g.end()
}

// sumLongs returns the sum of the 64-bit lanes of v, which it overwrites.
func (g *generator) sumLongs(v reg.VecVirtual) reg.GPVirtual {
	if g.wide() {
		g.fold64(v)
	} else {
		t, x := g.YMM().AsX(), v.AsX()
		g.VEXTRACTI128(operand.U8(1), v, t)
		g.VPADDQ(t, x, x)
		g.VPSHUFD(operand.U8(0b01_00_11_10), x, t)
		g.VPADDQ(t, x, x)
	}
	sum := g.GP64()
	g.VMOVQ(v.AsX(), sum)
	return sum
}

func (g *generator) groupBins() {
	g.begin("groupBins", "func(cells, bins []uint16, first, top, shift, reciprocal, limit uint16)",
		"maps bins to histogram cells. The bins above top are the upper tail.")
	first, top, shift := g.short("first"), g.short("top"), g.short("shift")
	reciprocal, limit := g.short("reciprocal"), g.short("limit")
	g.indexedLoop(2*g.width, "cells", []string{"bins"}, func(at func(string, uint8) operand.Mem) {
		bin, cell, tail := g.load(at("bins", 2)), g.vec(), g.vec()
		g.VPSUBUSW(top, bin, tail)
		g.VPSUBUSW(first, bin, cell)
		g.VPADDW(shift, cell, cell)
		g.VPMULHUW(reciprocal, cell, cell)
		g.VPMINUW(first, bin, bin)
		g.VPADDW(bin, cell, cell)
		// Push the bins of the upper tail beyond the limit, from which their cells are counted.
		g.VPSLLW(operand.U8(9), tail, bin)
		g.VPADDUSW(bin, cell, cell)
		g.VPMINUW(limit, cell, cell)
		g.VPADDW(tail, cell, cell)
		g.store(cell, at("cells", 2))
	})
	g.end()
}

func (g *generator) addMultiples() {
	g.begin("addMultiples", "func(dst, x []uint16, y []uint8, factor uint16)",
		"computes dst = x + factor·y.")
	factor := g.short("factor")
	g.indexedLoop(2*g.width, "dst", []string{"x", "y"}, func(at func(string, uint8) operand.Mem) {
		v := g.vec()
		g.VPMOVZXBW(at("y", 1), v)
		g.VPMULLW(factor, v, v)
		g.VPADDW(at("x", 2), v, v)
		g.store(v, at("dst", 2))
	})
	g.end()
}

func (g *generator) addInt64() {
	g.begin("addInt64", "func(dst, x []int64)", "computes dst += x.")
	g.indexedLoop(g.width/2, "dst", []string{"x"}, func(at func(string, uint8) operand.Mem) {
		v := g.load(at("x", 8))
		g.VPADDQ(at("dst", 8), v, v)
		g.store(v, at("dst", 8))
	})
	g.end()
}
