package tiles

import (
	"math"
	"slices"

	"choir.example/internal/kernel"
)

const (
	gridBits = 23
	// spareBits is the part of a common grid's range that lies above the median vector.
	spareBits = 8
)

// CommonStep returns the step of one grid on which whole vectors can be compared. It is a power of
// two. The grid's range is at least 256 times the median of the vectors' largest magnitudes. If that
// is zero, the smallest other one takes its place.
func CommonStep(vectors [][]float32) float64 {
	tops := make([]float32, len(vectors))
	for i, v := range vectors {
		tops[i] = kernel.MaxAbs(v)
	}
	slices.Sort(tops)
	for _, top := range tops[len(tops)/2:] {
		if top > 0 {
			return math.Ldexp(1, exponentAbove(float64(top))+spareBits-gridBits)
		}
	}
	return math.Ldexp(1, finestExponent)
}

// ToGrid converts x in place to multiples of a step from CommonStep, and returns them rounded. A
// vector that exceeds the grid's range is scaled down to it as a whole.
func ToGrid(x []float32, step float64) []int32 {
	const limit = 1 << gridBits
	factor := min(1/step, limit/float64(kernel.MaxAbs(x)))
	kernel.Scale(x, float32(factor))
	q := make([]int32, len(x))
	kernel.ToFixed(q, x, 1, limit)
	return q
}
