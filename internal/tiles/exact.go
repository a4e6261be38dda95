package tiles

import (
	"math"
	"slices"

	"choir.example/internal/encoding/canon"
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
	// Below largeModel values, a tensor must be even, because its rows or columns may have the scales
	// of the user's features. Larger models are mostly pretrained, and their dead units look the same.
	// A smaller one with at most shallowTensors large tensors may be linear, or a set of centroids.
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
		if !exact[i] && (size < SmallModel || size < largeModel && !t.isEven()) {
			exact[i] = true
			compressible = compressible && size >= SmallModel && !shallow
		}
	}
	return exact, compressible
}

// NeedsRevision reports whether the model's current values can change which tensors are exact. A
// tensor that starts as zeros shows its scales only once it is trained.
func (p *Plan) NeedsRevision() bool {
	return p.own && p.compressible && p.Len() >= SmallModel && p.Len() < largeModel
}

// Revised returns the plan for a round that starts from the given tensors. That is p itself if the
// same tensors are exact. A model that is not compressible never becomes so again.
func (p *Plan) Revised(tensors []Tensor) *Plan {
	if !p.NeedsRevision() {
		return p
	}
	now := NewPlan(tensors, p.vectors, true)
	if now.compressible && slices.Equal(now.tiles, p.tiles) {
		return p
	}
	revised := *p
	revised.tiles = now.tiles
	revised.compressible = now.compressible
	revised.rotates = p.rotates && now.compressible
	return &revised
}

// Matching returns a copy of the plan whose exact tiles are those of an unmasked update.
func (p *Plan) Matching(chunks [][]byte) *Plan {
	matching := *p
	matching.tiles = slices.Clone(p.tiles)
	for i := range min(len(p.tiles), len(chunks)) {
		r := canon.NewReader(chunks[i])
		r.Uint() // the length
		matching.tiles[i].Exact = r.Uint() == chunkExact
	}
	return &matching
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
	if t.Values == nil { // the tensor only serves an estimate
		return true
	}
	if slices.Min(t.Values) == slices.Max(t.Values) {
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
