package trees

import "math"

// The results of package math can differ in the last bits between processors. The functions in this
// file are bit-identical everywhere, because the explicit float64 conversions stop the compiler
// from emitting fused multiply-add instructions.

// clamp limits x to ±bound. It returns -bound for NaN.
func clamp(x, bound float64) float64 {
	if x > bound {
		return bound
	}
	if x > -bound {
		return x
	}
	return -bound
}

// log returns the natural logarithm of a positive number, computed with the series for 2·atanh.
func log(x float64) float64 {
	fraction, exponent := math.Frexp(x)
	s := (fraction - 1) / (fraction + 1)
	sum := 0.0
	for k := 25.0; k > 0; k -= 2 {
		sum = float64(sum*s*s) + 1/k
	}
	return float64(2*s*sum) + float64(float64(exponent)*math.Ln2)
}
