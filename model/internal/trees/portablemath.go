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

// exp returns e^x, accurate to five digits. x is clamped to ±30.
func exp(x float64) float64 {
	x = clamp(x, 30)
	n := int(float64(x*math.Log2E)+64.5) - 64
	r := x - float64(float64(n)*math.Ln2)
	r2 := float64(r * r)
	high := float64(r*(1./120)) + 1./24
	middle := float64(r*(1./6)) + .5
	series := float64(r2*(float64(r2*high)+middle)) + (r + 1)
	return float64(series * math.Float64frombits(uint64(n+1023)<<52))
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
