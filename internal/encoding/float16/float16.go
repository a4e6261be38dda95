// Package float16 converts IEEE 754 numbers of 16 bits: a sign, five bits of exponent and ten of
// fraction.
package float16

import "math"

// Decode returns the number with these bits. A float32 holds each one exactly.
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

// Encode returns the bits of the nearest finite number. Ties go to the even one.
func Encode(v float32) uint16 {
	size := min(math.Abs(float64(v)), 65504)
	_, exponent := math.Frexp(max(size, 0x1p-14))
	steps := uint16(math.RoundToEven(math.Ldexp(size, 11-exponent))) // with the leading 1, if any
	return uint16(math.Float32bits(v)>>31)<<15 | (uint16(exponent+13)<<10 + steps)
}
