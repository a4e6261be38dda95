package tiles

import (
	"math"
	"slices"
)

// The values of a user's own model may have any scale, and some must keep their sign. Rounding
// suits the large matrices of neural networks, whose values have like scales and tolerate noise.
// These limits select the other tensors, which are never rounded.
const (
	smallTensor = 1 << 12
	// A vector below smallVector values is a bias, a scale or a statistic. A longer one is taken for
	// a flattened model.
	smallVector = 1 << 16
	// SmallModel is the number of values below which a model is exact as a whole.
	SmallModel = 1 << 17
	// A model below largeModel values with at most shallowTensors large tensors may be a linear model
	// or a set of centroids. Their columns have the scales of the user's features.
	largeModel     = 1_000_000
	shallowTensors = 2
	// maxSpread is the greatest ratio between the scales of two rows or columns of an even tensor.
	maxSpread = 64
)

// exactTensors reports for each tensor of a user's own model whether it is never rounded, and
// whether the other tensors may be compressed.
//
// A network has at least two matrices. A model with only one is linear or a set of centroids, for
// which an update is the answer itself, not a small step. Noise would stay in the result.
func exactTensors(tensors []Tensor) (exact []bool, compressible bool) {
	exact = make([]bool, len(tensors))
	var size, large, matrices int
	for i, t := range tensors {
		isVector := t.len() <= 1 || slices.Contains(t.Shape, t.len())
		exact[i] = t.len() < smallTensor || isVector && t.len() < smallVector
		size += t.len()
		if !exact[i] {
			large++
		}
		if !isVector {
			matrices++
		}
	}
	compressible = matrices != 1
	shallow := size < largeModel && large <= shallowTensors
	for i, t := range tensors {
		if !exact[i] && (size < SmallModel || shallow && !t.isEven()) {
			exact[i] = true
			compressible = false
		}
	}
	return exact, compressible
}

func (t Tensor) len() int {
	n := 1
	for _, length := range t.Shape {
		n *= length
	}
	return n
}

// isEven reports whether a tensor's values show that its rows and columns have like scales. A
// constant tensor shows nothing. Rows and columns of zeros, such as padding, do not count.
func (t Tensor) isEven() bool {
	if len(t.Values) == 0 || slices.Min(t.Values) == slices.Max(t.Values) {
		return false
	}
	rows := make([]float64, t.Shape[0])
	columns := make([]float64, len(t.Values)/len(rows))
	if len(rows) == 1 || len(columns) == 1 {
		return true
	}
	for i := range rows {
		for k, x := range t.Values[i*len(columns):][:len(columns)] {
			rows[i] += square(float64(x))
			columns[k] += square(float64(x))
		}
	}
	// A line of a few values can be tiny by chance.
	const minLine = 8
	return (len(columns) < minLine || areAlike(rows)) && (len(rows) < minLine || areAlike(columns))
}

func areAlike(squares []float64) bool {
	smallest := math.Inf(1)
	for _, x := range squares {
		if x > 0 {
			smallest = min(smallest, x)
		}
	}
	return slices.Max(squares) <= maxSpread*maxSpread*smallest
}
