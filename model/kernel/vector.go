package kernel

import "math"

// Axpy is dst += a·x.
func Axpy(dst []float32, a float32, x []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.axpy(dst[lo:hi], x[lo:hi], a)
	}
}

// Axpby is dst = b·dst + a·x. With a = -rate and b = 1 - rate·decay it is a step of SGD with weight
// decay.
func Axpby(dst []float32, a float32, x []float32, b float32) {
	for lo, hi := range blocks(len(dst)) {
		active.axpby(dst[lo:hi], x[lo:hi], a, b)
	}
}

// Scale is x *= a.
func Scale(x []float32, a float32) {
	for lo, hi := range blocks(len(x)) {
		active.scale(x[lo:hi], a)
	}
}

// Add is dst = x + y; dst may be either.
func Add(dst, x, y []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.add(dst[lo:hi], x[lo:hi], y[lo:hi])
	}
}

// Multiply is dst = x·y, element by element; dst may be either.
func Multiply(dst, x, y []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.multiply(dst[lo:hi], x[lo:hi], y[lo:hi])
	}
}

// AddProduct is dst += x·y, element by element.
func AddProduct(dst, x, y []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.multiplyTo(dst[lo:hi], x[lo:hi], y[lo:hi])
	}
}

// Fold is dst += Σ weights[i]·inputs[i].
func Fold(dst []float32, inputs [][]float32, weights []float32) {
	weights = weights[:len(inputs)]
	for i, x := range inputs {
		Axpy(dst, weights[i], x)
	}
}

// Dot is Σ x·y.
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

// Sum is Σ x.
func Sum(x []float32) float32 {
	var s float64
	for lo, hi := range blocks(len(x)) {
		s += float64(active.sum(x[lo:hi]))
	}
	return float32(s)
}

// SumSquares is Σ x². It sums in float32 within blocks of 2^16 elements, with at least 16 partial
// sums in assembly and four in plain Go, and in float64 between blocks. If the squares of a block
// exceed float32, the result is infinite.
func SumSquares(x []float32) float64 {
	var s float64
	for lo, hi := range blocks(len(x)) {
		s += float64(active.dot(x[lo:hi], x[lo:hi]))
	}
	return s
}

// MaxAbs is the largest magnitude, 0 for an empty slice, and NaN if an element is NaN.
func MaxAbs(x []float32) float32 {
	var top float32
	for lo, hi := range blocks(len(x)) {
		top = max(top, active.maxAbs(x[lo:hi]))
	}
	return top
}

// Max is the largest element, -Inf for an empty slice, and NaN if an element is NaN.
func Max(x []float32) float32 {
	top := float32(math.Inf(-1))
	for lo, hi := range blocks(len(x)) {
		top = max(top, active.max(x[lo:hi]))
	}
	return top
}
