package kernel

import "math"

// ToFixed is q = round(x·inverse), half to even, clamped to ±limit, an integer below 2^31. It
// computes in float64 and returns the number of elements outside the limit. NaN counts as outside
// and becomes 0.
func ToFixed(q []int32, x []float32, inverse, limit float64) (saturated int) {
	for lo, hi := range blocks(len(q)) {
		saturated += active.toFixed(q[lo:hi], x[lo:hi], inverse, limit)
	}
	return saturated
}

// ToFixedRandomly is ToFixed with random rounding to one of the two neighbours, so that the
// expected result is x·inverse: it rounds up if random[i]/2^32 is below the fraction. The caller
// draws random.
func ToFixedRandomly(
	q []int32, x []float32, random []uint32, inverse, limit float64,
) (saturated int) {
	for lo, hi := range blocks(len(q)) {
		saturated += active.toFixedRandomly(q[lo:hi], x[lo:hi], random[lo:hi], inverse, limit)
	}
	return saturated
}

// FromFixed is dst = step·q, computed in float64 and rounded once.
func FromFixed(dst []float32, q []int32, step float64) {
	for lo, hi := range blocks(len(dst)) {
		active.fromFixed(dst[lo:hi], q[lo:hi], step)
	}
}

// AddUint32 is dst += x modulo 2^32.
func AddUint32(dst, x []uint32) {
	x = x[:len(dst)]
	for i, v := range x {
		dst[i] += v
	}
}

// Quantise is q = round(x·inverse), half to even, clamped to ±127. NaN becomes 0.
func Quantise(q []int8, x []float32, inverse float32) {
	for lo, hi := range blocks(len(q)) {
		active.quantise(q[lo:hi], x[lo:hi], inverse)
	}
}

// QuantiseRow converts x to int8 in [-127, 127] with one scale for the row, writes it to q, of the
// same length, and returns the scale: x is scale·q within half a scale. If all values are so small
// that the scale would not be a normal number, the row becomes zeros with scale 0. If a value is
// not finite, the scale is NaN.
func QuantiseRow(q []int8, x []float32) float32 { return quantiseBy(q, x, MaxAbs(x)/127) }

// quantiseBy is QuantiseRow for a given scale.
func quantiseBy(q []int8, x []float32, scale float32) float32 {
	if !(scale >= smallestNormal) || math.IsInf(float64(scale), 0) {
		clear(q)
		return scale - scale // 0, or NaN
	}
	Quantise(q, x, 1/scale)
	return scale
}

// smallestNormal is the smallest positive normal float32.
const smallestNormal = 0x1p-126

// AxpyInt8 is dst += a·q, for a quantised vector q with scale a.
func AxpyInt8(dst []float32, a float32, q []int8) {
	for lo, hi := range blocks(len(dst)) {
		active.axpyInt8(dst[lo:hi], q[lo:hi], a)
	}
}

// DotInt8 is the exact dot product of two int8 vectors of equal length, at most 2^17. One of them
// must not contain -128.
func DotInt8(a, b []int8) (sum int32) {
	b = b[:len(a)]
	for i, v := range a {
		sum += int32(v) * int32(b[i])
	}
	return sum
}

// Rescale converts one row of an int8 product to floats: dst = scale·scales·q + bias, followed by
// the activation. The row has one scale, and each output has its own scale and bias.
func Rescale(dst []float32, q []int32, scales, bias []float32, scale float32, act Activation) {
	for lo, hi := range blocks(len(dst)) {
		active.rescale(dst[lo:hi], q[lo:hi], scales[lo:hi], bias[lo:hi], scale)
	}
	if act != Identity {
		Activate(dst, dst, act)
	}
}
