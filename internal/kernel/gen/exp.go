package main

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// Coefficients of the polynomial approximations, highest power first.
var (
	expPolynomial = []float64{1.9875691500e-4, 1.3981999507e-3, 8.3334519073e-3, 4.1665795894e-2,
		1.6666665459e-1, .5}
	tanhNumerator = []float64{-2.76076847742355e-16, 2.00018790482477e-13, -8.60467152213735e-11,
		5.12229709037114e-8, 1.48572235717979e-5, 6.37261928875436e-4, 4.89352455891786e-3}
	tanhDenominator = []float64{1.19825839466702e-6, 1.18534705686654e-4, 2.26843463243900e-3,
		4.89352518554385e-3}
	// Φ(x) is approximated by 1/2 + x·P(x²)/Q(x²) for |x| ≤ normalEnd; see geluGo in package
	// kernel.
	normalNumerator = []float64{1.055746660e-10, -2.145990475e-08, 3.254634398e-06,
		1.763618782e-04, 4.554209307e-03, 3.661506798e-02, 3.989422545e-01}
	normalDenominator = []float64{6.382026949e-05, 1.869768302e-03, 2.949277530e-02,
		2.584459884e-01, 1}
)

const normalEnd = 5.6

// exponential returns a function that emits code to replace x with e^x. Let n = round(x/ln 2) and r
// = x - n·ln 2, where ln 2 is split into two constants for accuracy. The result is 2^n times a
// polynomial of degree 7 in r (Cephes, expf.c: relative error below 2e-7).
func (g *generator) exponential() func(x reg.VecVirtual) {
	high, low := g.float32s(100), g.float32s(-110) // outside this range, e^x is Inf or 0
	return func(x reg.VecVirtual) {
		// VMINPS returns its first operand if either is NaN, so a NaN in x is preserved.
		g.VMINPS(x, high, x)
		g.VMAXPS(x, low, x)
		n, p, square := g.vec(), g.vec(), g.vec()
		g.VMULPS(g.data(1.44269504088896341), x, n)
		g.round(8, n, n)
		g.VFNMADD231PS(g.data(0.693359375), n, x)
		g.VFNMADD231PS(g.data(-2.12194440e-4), n, x)
		g.polynomial(x, p, expPolynomial...)
		g.VMULPS(x, x, square)
		g.VADDPS(g.data(1), x, x)
		g.VFMADD231PS(square, p, x)
		g.timesPower(n, x)
	}
}

// timesPower multiplies x by 2^n, where n is an integer within ±160.
func (g *generator) timesPower(n, x reg.VecVirtual) {
	if g.wide() {
		g.VSCALEFPS(n, x, x)
		return
	}
	// 2^n may not fit in a float32. Split n into two halves, a and b, and multiply x by 2^a and
	// then by 2^b.
	half, bias := g.vec(), g.words(127)
	g.VCVTPS2DQ(n, n)
	g.VPSRAD(operand.Imm(1), n, half)
	g.VPSUBD(half, n, n)
	for _, e := range []reg.VecVirtual{half, n} {
		g.VPADDD(bias, e, e)
		g.VPSLLD(operand.Imm(23), e, e)
		g.VMULPS(e, x, x)
	}
}

func (g *generator) exponentials() {
	g.begin("expSum", "func(dst, x []float32, shift float32) float32",
		"computes dst = e^(x-shift) and returns the sum of dst.")
	sum, lost, shift, exp := g.zero(), g.zero(), g.scalar("shift"), g.exponential()
	g.along("dst x", nil, 1, func(w *walk, _ int) {
		x := w.get("x")
		g.VSUBPS(shift, x, x)
		exp(x)
		w.put(x, "dst")
		w.orElse(x, g.zero())
		// Use Kahan summation. Otherwise the many small terms would be lost when added to the
		// largest term, which is 1.
		g.VSUBPS(lost, x, x)
		next := g.vec()
		g.VADDPS(x, sum, next)
		g.VSUBPS(sum, next, lost)
		g.VSUBPS(x, lost, lost)
		g.VMOVAPS(next, sum)
	})
	g.returnWord(g.fold(sum, func(x, y, dst reg.Register) { g.VADDPS(x, y, dst) }))

	g.each("sigmoid", "dst x", "", "computes dst = 1/(1 + e^-x).", 2, func() func(w *walk) {
		exp, sign, one := g.exponential(), g.words(1<<31), g.float32s(1)
		return func(w *walk) {
			x := w.get("x")
			g.xor(sign, x, x)
			exp(x)
			g.VADDPS(one, x, x)
			g.VDIVPS(x, one, x)
			w.put(x, "dst")
		}
	})
	g.tanh()
	g.gelu()
}

func (g *generator) gelu() {
	g.each("gelu", "dst x", "", "implements GELU.", 2, func() func(w *walk) {
		high, low := g.float32s(normalEnd), g.float32s(-normalEnd)
		return func(w *walk) {
			x, within, square, p, q := w.get("x"), g.vec(), g.vec(), g.vec(), g.vec()
			// VMAXPS returns its first operand if either is NaN, so a NaN in x is preserved.
			g.VMAXPS(x, low, x)
			g.VMINPS(x, high, within)
			g.VMULPS(within, within, square)
			g.polynomial(square, p, normalNumerator...)
			g.polynomial(square, q, normalDenominator...)
			g.VDIVPS(q, p, p)
			g.VFMADD213PS(g.data(.5), within, p)
			g.VMULPS(x, p, p)
			w.put(p, "dst")
		}
	})
}

// tanh emits a kernel that approximates tanh x by x·P(x²)/Q(x²). The approximation covers all x up
// to the point where tanh x rounds to 1 in float32. It comes from Eigen's generic_fast_tanh_float,
// and is accurate to a few units in the last place.
func (g *generator) tanh() {
	g.each("tanh", "dst x", "", "computes dst = tanh x.", 2, func() func(w *walk) {
		const end = 7.90531110763549805
		high, low := g.float32s(end), g.float32s(-end)
		return func(w *walk) {
			x, square, p, q := w.get("x"), g.vec(), g.vec(), g.vec()
			// VMINPS returns its first operand if either is NaN, so a NaN in x is preserved.
			g.VMINPS(x, high, x)
			g.VMAXPS(x, low, x)
			g.VMULPS(x, x, square)
			g.polynomial(square, p, tanhNumerator...)
			g.polynomial(square, q, tanhDenominator...)
			// Compute the quotient P/Q first, and then multiply it by x. For x near 0 the quotient
			// is about 1, so a subnormal x loses no precision.
			g.VDIVPS(q, p, p)
			g.VMULPS(x, p, p)
			w.put(p, "dst")
		}
	})
}

// polynomial evaluates a polynomial at x. The coefficients are ordered highest power first.
func (g *generator) polynomial(x, dst reg.Register, coefficients ...float64) {
	g.VMOVUPS(g.data(coefficients[0]), dst)
	for _, c := range coefficients[1:] {
		g.VFMADD213PS(g.data(c), x, dst)
	}
}
