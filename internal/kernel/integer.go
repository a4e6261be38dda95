package kernel

import "math"

// ToFixed computes q = round(x·inverse) in float64, with ties to even, clamped to ±limit. limit
// must be an integer below 2^31. ToFixed returns the number of elements outside the limit. NaN
// counts as outside and becomes 0.
func ToFixed(q []int32, x []float32, inverse, limit float64) (saturated int) {
	for lo, hi := range blocks(len(q)) {
		saturated += active.toFixed(q[lo:hi], x[lo:hi], inverse, limit)
	}
	return saturated
}

// ToFixedRandomly is like ToFixed but uses stochastic rounding, so that the expected result is
// x·inverse. It rounds element i up if random[i]/2^32 is less than the fractional part. The caller
// supplies the random numbers.
func ToFixedRandomly(
	q []int32, x []float32, random []uint32, inverse, limit float64,
) (saturated int) {
	for lo, hi := range blocks(len(q)) {
		saturated += active.toFixedRandomly(q[lo:hi], x[lo:hi], random[lo:hi], inverse, limit)
	}
	return saturated
}

// FromFixed computes dst = step·q in float64 and rounds the result once to float32.
func FromFixed(dst []float32, q []int32, step float64) {
	for lo, hi := range blocks(len(dst)) {
		active.fromFixed(dst[lo:hi], q[lo:hi], step)
	}
}

// AddUint32 computes dst += x modulo 2^32.
func AddUint32(dst, x []uint32) {
	x = x[:len(dst)]
	for i, v := range x {
		dst[i] += v
	}
}

// Quantise computes q = round(x·inverse), with ties to even, clamped to ±127. NaN becomes 0.
func Quantise(q []int8, x []float32, inverse float32) {
	for lo, hi := range blocks(len(q)) {
		active.quantise(q[lo:hi], x[lo:hi], inverse)
	}
}

// QuantiseRow quantises x to int8 values in [-127, 127] and writes them to q, which must be as long
// as x. It returns the row's scale; scale·q differs from x by at most scale/2. If the values are so
// small that the scale would be subnormal, q is all zeros and the scale is 0. If a value is not
// finite, the scale is NaN.
func QuantiseRow(q []int8, x []float32) float32 {
	if active.quantiseRow == nil || len(x) < active.width || len(x) > block || len(q) != len(x) {
		return quantiseBy(q, x, MaxAbs(x)/127)
	}
	scale := active.quantiseRow(q, x)
	if !isNormal(scale) {
		return quantiseBy(q, x, scale)
	}
	return scale
}

// isNormal reports whether a scale is positive, finite and not subnormal.
func isNormal(scale float32) bool { return scale >= smallestNormal && scale <= math.MaxFloat32 }

// quantiseBy quantises x to int8 values with the given scale, writes them to q, and returns the
// scale. If the scale is too small or not finite, it sets q to zeros and returns 0 or NaN,
// respectively.
func quantiseBy(q []int8, x []float32, scale float32) float32 {
	if !isNormal(scale) {
		clear(q)
		// The difference is 0 for a finite scale, and NaN for an infinite or NaN scale.
		return scale - scale
	}
	Quantise(q, x, 1/scale)
	return scale
}

// smallestNormal is the smallest positive normal float32.
const smallestNormal = 0x1p-126

// AxpyInt8 computes dst += a·q, where q is a quantised vector with scale a.
func AxpyInt8(dst []float32, a float32, q []int8) {
	for lo, hi := range blocks(len(dst)) {
		active.axpyInt8(dst[lo:hi], q[lo:hi], a)
	}
}

// DotInt8 returns the exact dot product of two int8 vectors of the same length, which must be at
// most 2^17. At least one of the vectors must not contain -128.
func DotInt8(a, b []int8) (sum int32) {
	b = b[:len(a)]
	for i, v := range a {
		sum += int32(v) * int32(b[i])
	}
	return sum
}

// Rescale converts one row of an int8 matrix product to floats. It computes dst[i] =
// scale·scales[i]·q[i] + bias[i], and then applies the activation function.
func Rescale(dst []float32, q []int32, scales, bias []float32, scale float32, act Activation) {
	for lo, hi := range blocks(len(dst)) {
		active.rescale(dst[lo:hi], q[lo:hi], scales[lo:hi], bias[lo:hi], scale)
	}
	if act != Identity {
		Activate(dst, dst, act)
	}
}
