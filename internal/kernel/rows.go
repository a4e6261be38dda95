package kernel

import "math"

// Normalise applies layer normalisation to one row, in place: x = (x - mean)/√(variance +
// epsilon)·weight + bias. The row must have 1 to 2^16 elements.
func Normalise(x, weight, bias []float32, epsilon float32) {
	n := float32(len(x))
	active.shift(x, -active.sum(x)/n)
	variance := active.dot(x, x) / n
	active.affine(x, weight[:len(x)], bias[:len(x)], float32(1/math.Sqrt(float64(variance+epsilon))))
}

// SoftmaxRows applies Softmax in place to each row of x. width must be a multiple of 8 and at most
// 2^12. Results below 1e-26 may be zero. For short rows, it is much faster than calling Softmax on
// each row.
func SoftmaxRows(x []float32, width int) {
	if width < 8 || width > 1<<12 || width%8 != 0 || len(x)%width != 0 {
		panic("kernel: invalid row width for SoftmaxRows; expected a multiple of 8, from 8 to 4096, " +
			"that divides len(x)")
	}
	for limit := block / width * width; len(x) > 0; x = x[min(limit, len(x)):] {
		part := x[:min(limit, len(x))]
		if active.softmaxRows != nil {
			active.softmaxRows(part, width)
			continue
		}
		for ; len(part) > 0; part = part[width:] {
			row := part[:width]
			active.scale(row, 1/active.expSum(row, row, active.max(row)))
		}
	}
}
