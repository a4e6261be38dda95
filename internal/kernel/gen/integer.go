package main

import (
	"github.com/mmcloughlin/avo/attr"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

func (g *generator) integers() {
	g.fromFixed()

	g.begin("rescale", "func(dst []float32, q []int32, scales, bias []float32, scale float32)",
		"computes dst = scale·scales·q + bias.")
	scale := g.scalar("scale")
	g.along("dst q scales bias", nil, 2, func(w *walk, _ int) {
		v, s := w.get("q"), w.get("scales")
		g.VCVTDQ2PS(v, v)
		g.VMULPS(scale, s, s)
		g.VFMADD213PS(w.get("bias"), s, v)
		w.put(v, "dst")
	})
	g.end()
	g.toFixed(false)
	g.toFixed(true)
	g.bytesOfInts()
}

// fromFixed emits the kernel for FromFixed. It computes in float64, so that only the product is
// rounded.
func (g *generator) fromFixed() {
	g.begin("fromFixed", "func(dst []float32, q []int32, step float64)", "implements FromFixed.")
	step := g.double("step")
	g.along("dst q", nil, 2, func(w *walk, _ int) {
		v := w.get("q")
		for half := range 2 {
			d := g.vec()
			g.extractHalf(v, d, half)
			if g.wide() {
				g.VCVTDQ2PD(d.AsY(), d)
				g.VMULPD(step, d, d)
				g.VCVTPD2PS(d, d.AsY())
				g.VINSERTF64X4(operand.U8(half), d.AsY(), v, v)
			} else {
				g.VCVTDQ2PD(d.AsX(), d)
				g.VMULPD(step, d, d)
				g.VCVTPD2PSY(d, d.AsX())
				g.VINSERTF128(operand.U8(half), d.AsX(), v, v)
			}
		}
		w.put(v, "dst")
	})
	g.end()
}

// toFixed emits the kernel for ToFixed or ToFixedRandomly. The kernel computes in float64, so each
// vector of float32 inputs becomes two vectors. It returns the number of values that exceed its
// `limit` argument.
func (g *generator) toFixed(randomly bool) {
	if randomly {
		g.begin("toFixedRandomly",
			"func(q []int32, x []float32, random []uint32, inverse, limit float64) int",
			"implements ToFixedRandomly.")
	} else {
		g.begin("toFixed", "func(q []int32, x []float32, inverse, limit float64) int", "implements ToFixed.")
	}
	inverse, high, low, magnitude := g.double("inverse"), g.double("limit"), g.vec(), g.float64s(0)
	g.VSUBPD(high, magnitude, low)
	count := g.GP64()
	g.XORQ(count, count)
	slices := "q x"
	if randomly {
		slices = "q x random"
	}
	g.along(slices, nil, 1, func(w *walk, _ int) {
		x := w.get("x")
		var random reg.VecVirtual
		if randomly {
			random = w.get("random")
		}
		s := g.withinLimit(x, inverse, low, high, count)
		for half := range s {
			if randomly {
				g.roundRandomly(s[half], random, half)
			}
			g.halfToInt(s[half], x, half)
		}
		w.put(x, "q")
	})
	g.Store(count, g.ReturnIndex(0))
	g.end()
}

// withinLimit emits code that converts x to float64 and multiplies it by `inverse`. The result
// occupies two vectors. In the rare case that some results are outside [low, high], the code clamps
// them and adds their number to the register `count`.
func (g *generator) withinLimit(
	x, inverse, low, high reg.VecVirtual, count reg.GPVirtual,
) (s [2]reg.VecVirtual) {
	const notLessEqual = 6 // this comparison predicate is also true if an operand is NaN
	outside, within := g.GP64(), g.label("within")
	magnitude := g.vec()
	var ks [2]reg.OpmaskVirtual
	var masks [2]reg.VecVirtual
	for half := range s {
		s[half] = g.halfToDouble(x, half)
		g.VMULPD(inverse, s[half], s[half])
		g.magnitude(s[half], magnitude)
		if g.wide() {
			ks[half] = g.K()
			g.VCMPPD(operand.U8(notLessEqual), high, magnitude, ks[half])
		} else {
			masks[half] = g.vec()
			g.VCMPPD(operand.U8(notLessEqual), high, magnitude, masks[half])
		}
	}
	if g.wide() {
		g.KORTESTB(ks[0], ks[1])
	} else {
		g.VORPD(masks[0], masks[1], masks[0])
		g.VMOVMSKPD(masks[0], outside.As32())
		g.TESTL(outside.As32(), outside.As32())
	}
	g.JEQ(operand.LabelRef(within))
	for _, v := range s {
		g.clampDouble(v, low, high, count)
	}
	g.Label(within)
	return s
}

// magnitude sets dst to the absolute values of the float64 lanes of v.
func (g *generator) magnitude(v, dst reg.VecVirtual) {
	name := "magnitudes"
	if _, ok := g.consts[name]; !ok {
		m := g.StaticGlobal(name + g.name)
		g.DataAttributes(attr.RODATA | attr.NOPTR)
		for i := range g.width / 2 {
			g.AddDatum(8*i, operand.U64(1<<63-1))
		}
		g.consts[name] = m
	}
	g.VANDPD(g.consts[name], v, dst)
}

// halfToDouble converts the lower or upper half of the float32 lanes of x to float64.
func (g *generator) halfToDouble(x reg.VecVirtual, half int) reg.VecVirtual {
	d := g.vec()
	g.extractHalf(x, d, half)
	if g.wide() {
		g.VCVTPS2PD(d.AsY(), d)
	} else {
		g.VCVTPS2PD(d.AsX(), d)
	}
	return d
}

// extractHalf moves one half of x to the lower half of d.
func (g *generator) extractHalf(x, d reg.VecVirtual, half int) {
	if g.wide() {
		g.VEXTRACTF64X4(operand.U8(half), x, d.AsY())
	} else {
		g.VEXTRACTF128(operand.U8(half), x, d.AsX())
	}
}

// halfToInt rounds s to int32 (ties to even) and stores the result in one half of x.
func (g *generator) halfToInt(s, x reg.VecVirtual, half int) {
	if g.wide() {
		g.VCVTPD2DQ(s, s.AsY())
		g.VINSERTF64X4(operand.U8(half), s.AsY(), x, x)
	} else {
		g.VCVTPD2DQY(s, s.AsX())
		g.VINSERTF128(operand.U8(half), s.AsX(), x, x)
	}
}

// clampDouble clamps s to the limits, replaces NaN by zero, and adds the number of changed lanes to
// count.
func (g *generator) clampDouble(s, low, high reg.VecVirtual, count reg.GPVirtual) {
	clamped, bits := g.vec(), g.GP64()
	g.VMINPD(high, s, clamped)
	g.VMAXPD(low, clamped, clamped) // this turns a NaN into a limit; it is set to zero below
	const notEqual = 4              // this comparison predicate is also true if an operand is NaN
	if g.wide() {
		changed, isNumber := g.K(), g.K()
		g.VCMPPD(operand.U8(notEqual), s, clamped, changed)
		g.VCMPPD(operand.U8(ordered), s, s, isNumber)
		g.KMOVB(changed, bits.As32())
		g.VMOVAPD_Z(clamped, isNumber, s)
	} else {
		changed, isNumber := g.vec(), g.vec()
		g.VCMPPD(operand.U8(notEqual), s, clamped, changed)
		g.VCMPPD(operand.U8(ordered), s, s, isNumber)
		g.VMOVMSKPD(changed, bits.As32())
		g.VANDPD(isNumber, clamped, s)
	}
	g.POPCNTQ(bits, bits)
	g.ADDQ(bits, count)
}

// roundRandomly rounds s up if random/2^32 is less than the fractional part of s, and down
// otherwise.
func (g *generator) roundRandomly(s, random reg.VecVirtual, half int) {
	u, fraction, one := g.vec(), g.vec(), g.float64s(1)
	g.extractHalf(random, u, half)
	if g.wide() {
		g.VCVTUDQ2PD(u.AsY(), u)
		g.VMULPD(g.float64s(0x1p-32), u, u)
		g.VRNDSCALEPD(operand.U8(9), s, fraction)
	} else {
		// AVX2 converts only signed integers to float64. Subtract 2^31 before the conversion, and
		// add it back afterwards.
		flipped := g.words(1 << 31)
		g.VPXOR(flipped.AsX(), u.AsX(), u.AsX())
		g.VCVTDQ2PD(u.AsX(), u)
		g.VADDPD(g.float64s(0x1p31), u, u)
		g.VMULPD(g.float64s(0x1p-32), u, u)
		g.VROUNDPD(operand.U8(9), s, fraction)
	}
	floor := g.vec()
	g.VMOVAPD(fraction, floor)
	g.VSUBPD(floor, s, fraction)
	if g.wide() {
		k := g.K()
		g.VCMPPD(operand.U8(less), fraction, u, k)
		g.VADDPD(one, floor, k, floor)
	} else {
		up := g.vec()
		g.VCMPPD(operand.U8(less), fraction, u, up)
		g.VANDPD(one, up, up)
		g.VADDPD(up, floor, floor)
	}
	g.VMOVAPD(floor, s)
}

// bytesOfInts emits the element-wise int8 kernels. AVX2 has no byte masks, so its kernels handle
// only whole vectors and Go code handles the remainder.
func (g *generator) bytesOfInts() {
	narrow := map[string]int{"q": 1}
	g.begin("quantise", "func(q []int8, x []float32, inverse float32)", "implements Quantise.")
	inverse, high, low := g.scalar("inverse"), g.float32s(127), g.float32s(-127)
	g.along("q x", narrow, 1, func(w *walk, _ int) {
		v := w.get("x")
		g.VMULPS(inverse, v, v)
		number := g.zeroNaN(v)
		g.VMINPS(high, number, number)
		g.VMAXPS(low, number, number)
		g.VCVTPS2DQ(number, number)
		g.storeBytes(number, w.at("q"))
	})
	g.end()

	g.begin("axpyInt8", "func(dst []float32, q []int8, a float32)", "computes dst += a·q.")
	a := g.scalar("a")
	g.along("dst q", narrow, 4, func(w *walk, _ int) {
		q := g.vec()
		if g.mask != nil && g.wide() {
			g.VPMOVSXBD_Z(w.at("q"), g.mask, q)
		} else {
			g.VPMOVSXBD(w.at("q"), q)
		}
		g.VCVTDQ2PS(q, q)
		v := w.get("dst")
		g.VFMADD231PS(q, a, v)
		w.put(v, "dst")
	})
	g.end()
}

func (g *generator) zeroNaN(v reg.VecVirtual) reg.VecVirtual {
	number := g.vec()
	if g.wide() {
		k := g.K()
		g.VCMPPS(operand.U8(ordered), v, v, k)
		g.VMOVAPS_Z(v, k, number)
	} else {
		g.VCMPPS(operand.U8(ordered), v, v, number)
		g.VANDPS(number, v, number)
	}
	return number
}

// storeBytes narrows 32-bit integers in ±127 to bytes and stores them.
func (g *generator) storeBytes(v reg.VecVirtual, m operand.Mem) {
	switch {
	case g.wide() && g.mask != nil:
		g.VPMOVSDB(v, g.mask, m)
	case g.wide():
		g.VPMOVSDB(v, m)
	default:
		high := g.YMM()
		g.VEXTRACTI128(operand.U8(1), v, high.AsX())
		g.VPACKSSDW(high.AsX(), v.AsX(), v.AsX())
		g.VPACKSSWB(v.AsX(), v.AsX(), v.AsX())
		g.VMOVQ(v.AsX(), m)
	}
}
