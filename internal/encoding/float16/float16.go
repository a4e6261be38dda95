// Package float16 converts to and from IEEE 754 half-precision numbers, which have a sign bit, five
// exponent bits and ten fraction bits.
package float16

import "math"

// Decode returns the value of a half-precision number. Every such value is exactly representable as
// a float32.
func Decode(bits uint16) float64 {
	sign, exponent, fraction := 1-2*float64(bits>>15), int(bits>>10&31), float64(bits&1023)
	switch exponent {
	case 0:
		return sign * math.Ldexp(fraction, -24)
	case 31:
		if fraction != 0 {
			return math.NaN()
		}
		return sign * math.Inf(1)
	}
	return sign * math.Ldexp(1024+fraction, exponent-25)
}

// Encode returns the bits of the finite half-precision number nearest to v, rounding ties to even.
func Encode(v float32) uint16 {
	size := min(math.Abs(float64(v)), 65504)
	_, exponent := math.Frexp(max(size, 0x1p-14))
	// Compute the significand (`steps`), including the implicit leading 1 of a normal number.
	steps := uint16(math.RoundToEven(math.Ldexp(size, 11-exponent)))
	return uint16(math.Float32bits(v)>>31)<<15 | (uint16(exponent+13)<<10 + steps)
}
