package dp

import (
	"math/big"
	"math/bits"
)

// A gaussianCurve b represents the curve exp(-x²/(2b²)). Its methods use no floating-point
// arithmetic.
type gaussianCurve uint64

// heightBits is the number of fractional bits in a fixed-point y coordinate, such as the value of a
// Gaussian curve.
const heightBits = 48

// A height is the y coordinate of a random point in rejection sampling. It represents the real
// number (digits+u) / (levels * 2^(heightBits+halvings)), where u is uniform in [0, 1). The bits of
// u are drawn only if a comparison with the Gaussian curve needs more precision.
type height struct {
	digits, levels uint64
	halvings       uint
}

// height draws the y coordinate of a random point for rejection sampling. It divides [0, 1) into
// `levels` equal intervals, and draws uniformly from the interval with index `level`. The result is
// then divided by 2^halvings.
func (s *Source) height(level, levels uint64, halvings uint) height {
	return height{level<<heightBits | s.word()>>(64-heightBits), levels, halvings}
}

// above reports whether the curve at x is above y. The comparison is exact.
func (b gaussianCurve) above(x uint64, y height, s *Source) bool {
	low, high := b.bounds(x)
	switch scaled := y.digits >> y.halvings; {
	case scaled < low*y.levels:
		return true
	case scaled >= high*y.levels, b.farBelow(x, y):
		return false
	}
	return b.aboveBySeries(x, y, s)
}

// bounds returns a lower and an upper bound on the curve at x, in units of 2^-heightBits.
//
// It computes exp(-t)^256 for t = x²/(512b²) < 1/8 with 63 fractional bits. The error of the Taylor
// polynomial of degree 8 is less than 8^-9/9! < 2^-45, and truncation adds less than 2^-59. Each of
// the eight squarings at most doubles the error and adds 2^-63, so the error stays below 2^-36.
func (b gaussianCurve) bounds(x uint64) (low, high uint64) {
	const one, margin = 1 << 63, 1 << (heightBits - 35)
	if x >= 8*uint64(b) {
		// Beyond 8 standard deviations, the curve is at most exp(-32), which is less than 2^-46.
		return 0, margin
	}
	ratio, _ := bits.Div64(x, 0, 8*uint64(b))
	t, _ := bits.Mul64(ratio, ratio>>3)
	y := uint64(one / 40320)
	for _, c := range [...]uint64{one / 5040, one / 720, one / 120, one / 24, one / 6, one / 2,
		one, one} {
		product, _ := bits.Mul64(y, t)
		y = c - product
	}
	for range 8 {
		upper, lower := bits.Mul64(y, y)
		y = upper<<1 | lower>>63
	}
	y >>= 63 - heightBits
	return max(y, margin) - margin, y + margin
}

// farBelow is a quick test of whether the Gaussian curve at x is far below y. A false result is
// inconclusive, because the test uses only the rough bound exp(-z²/2) <= 2^(-0.7z²). A true result
// avoids the exact comparison by Taylor series, which would take minutes if x is far from the mean.
func (b gaussianCurve) farBelow(x uint64, y height) bool {
	z := x / uint64(b)
	return y.digits > 0 &&
		z*z*7/10+uint64(bits.Len64(y.digits)) > cellBits+heightBits+uint64(y.halvings)
}

// aboveBySeries reports whether the Gaussian curve at x is above y, using exact arithmetic. It is
// the fallback for when gaussianCurve.bounds is too imprecise, which happens in about one
// comparison in a billion.
//
// For every t >= 0, exp(-t) lies between two successive Taylor polynomials. Each iteration adds a
// Taylor term, which refines the bounds on the curve, and draws one more random bit of y. The loop
// ends when y is clearly above or below the curve.
func (b gaussianCurve) aboveBySeries(x uint64, y height, s *Source) bool {
	t := new(big.Rat).SetFrac64(int64(x), int64(b))
	t.Mul(t, t).Mul(t, big.NewRat(1, 2))
	scale := new(big.Int).Lsh(big.NewInt(int64(y.levels)), heightBits+y.halvings)
	width := new(big.Rat).SetFrac(big.NewInt(1), scale)
	bottom := new(big.Rat).SetFrac(new(big.Int).SetUint64(y.digits), scale)
	term, sum := big.NewRat(1, 1), big.NewRat(1, 1)
	for k := int64(1); ; k++ {
		sum.Add(sum, term.Mul(term, t).Mul(term, big.NewRat(-1, k)))
		if k%2 == 1 && new(big.Rat).Add(bottom, width).Cmp(sum) <= 0 {
			return true
		}
		if k%2 == 0 && bottom.Cmp(sum) >= 0 {
			return false
		}
		width.Mul(width, big.NewRat(1, 2))
		if s.word()&1 == 1 {
			bottom.Add(bottom, width)
		}
	}
}
