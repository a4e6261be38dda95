package kernel

import "math"

// Axpy computes dst += a·x.
func Axpy(dst []float32, a float32, x []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.axpy(dst[lo:hi], x[lo:hi], a)
	}
}

// Axpby computes dst = b·dst + a·x. With a = -rate and b = 1 - rate·decay, this is an SGD step with
// weight decay.
func Axpby(dst []float32, a float32, x []float32, b float32) {
	for lo, hi := range blocks(len(dst)) {
		active.axpby(dst[lo:hi], x[lo:hi], a, b)
	}
}

// Scale computes x *= a.
func Scale(x []float32, a float32) {
	for lo, hi := range blocks(len(x)) {
		active.scale(x[lo:hi], a)
	}
}

// Add computes dst = x + y; dst may alias x or y.
func Add(dst, x, y []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.add(dst[lo:hi], x[lo:hi], y[lo:hi])
	}
}

// Multiply computes the element-wise product dst = x·y; dst may alias x or y.
func Multiply(dst, x, y []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.multiply(dst[lo:hi], x[lo:hi], y[lo:hi])
	}
}

// AddProduct computes dst += x·y element-wise.
func AddProduct(dst, x, y []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.multiplyTo(dst[lo:hi], x[lo:hi], y[lo:hi])
	}
}

// Fold computes dst += Σ weights[i]·inputs[i].
func Fold(dst []float32, inputs [][]float32, weights []float32) {
	weights = weights[:len(inputs)]
	for i, x := range inputs {
		Axpy(dst, weights[i], x)
	}
}

// Dot returns the dot product Σ x·y.
func Dot(x, y []float32) float32 {
	if len(x) <= block {
		return active.dot(x, y[:len(x)])
	}
	var s float64
	for lo, hi := range blocks(len(x)) {
		s += float64(active.dot(x[lo:hi], y[lo:hi]))
	}
	return float32(s)
}

// Sum returns the sum of the elements of x.
func Sum(x []float32) float32 {
	var s float64
	for lo, hi := range blocks(len(x)) {
		s += float64(active.sum(x[lo:hi]))
	}
	return float32(s)
}

// SumSquares returns Σ x². Within each block of 2^16 elements it sums in float32, with at least 16
// partial sums in assembly and four in pure Go. The blocks are summed in float64. If a block's sum
// overflows float32, the result is infinite.
func SumSquares(x []float32) float64 {
	var s float64
	for lo, hi := range blocks(len(x)) {
		s += float64(active.dot(x[lo:hi], x[lo:hi]))
	}
	return s
}

// MaxAbs returns the largest absolute value in x. It returns 0 for an empty slice, and NaN if any
// element is NaN.
func MaxAbs(x []float32) float32 {
	var top float32
	for lo, hi := range blocks(len(x)) {
		top = max(top, active.maxAbs(x[lo:hi]))
	}
	return top
}

// Max returns the largest element of x. It returns -Inf for an empty slice, and NaN if any element
// is NaN.
func Max(x []float32) float32 {
	top := float32(math.Inf(-1))
	for lo, hi := range blocks(len(x)) {
		top = max(top, active.max(x[lo:hi]))
	}
	return top
}
