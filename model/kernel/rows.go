package kernel

import "math"

// Normalise is a layer norm of one row, in place: x = (x - mean)/√(variance + epsilon)·weight +
// bias. The row has from 1 to 2^16 elements.
func Normalise(x, weight, bias []float32, epsilon float32) {
	n := float32(len(x))
	use.shift(x, -use.sum(x)/n)
	variance := use.dot(x, x) / n
	use.affine(x, weight[:len(x)], bias[:len(x)], float32(1/math.Sqrt(float64(variance+epsilon))))
}

// SoftmaxRows is Softmax in place for each row of x. Their width is a multiple of 8, and at most
// 2^12. Results below 1e-26 may be zero. Short rows are much faster than one by one.
func SoftmaxRows(x []float32, width int) {
	if width < 8 || width > 1<<12 || width%8 != 0 || len(x)%width != 0 {
		panic("kernel: no such rows for a softmax")
	}
	for most := block / width * width; len(x) > 0; x = x[min(most, len(x)):] {
		part := x[:min(most, len(x))]
		if use.softmaxRows != nil {
			use.softmaxRows(part, width)
			continue
		}
		for ; len(part) > 0; part = part[width:] {
			row := part[:width]
			use.scale(row, 1/use.expSum(row, row, use.max(row)))
		}
	}
}
