package tiles

import (
	"math"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/kernel"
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
	// A model below largeModel values with at most shallowTensors large tensors may be linear, or a
	// set of centroids. So may a vector of zeros in it.
	largeModel     = 1_000_000
	shallowTensors = 2
	// maxSpread is the greatest ratio between the scales of two rows or columns of an even tensor.
	maxSpread = 64
	// maxUneven limits the values in uneven tensors that are exact. Masked, each takes 13 bytes in an
	// update and 24 in a sum, so more could exceed a coordinator's limits.
	maxUneven = 1 << 23
)

// exactTensors reports for each tensor of a user's own model whether it is never rounded, and
// whether the other tensors may be compressed.
//
// A network has at least two matrices. A model with only one is linear or a set of centroids, for
// which an update is the answer itself, not a small step. Noise would stay in the result.
//
// A matrix must also be even. Otherwise its small rows or columns may multiply large features, and
// the noise that suits the others would ruin them. A pretrained network's dead units look the same,
// and cannot be told apart. If such matrices are too large to be exact, nothing is compressed.
func exactTensors(tensors []Tensor) (exact []bool, compressible bool) {
	exact = make([]bool, len(tensors))
	var size, large, matrices int
	for i, t := range tensors {
		exact[i] = t.len() < smallTensor || t.isVector() && t.len() < smallVector
		size += t.len()
		if !exact[i] {
			large++
		}
		if !t.isVector() {
			matrices++
		}
	}
	if size < SmallModel {
		return slices.Repeat([]bool{true}, len(tensors)), false
	}
	compressible = matrices != 1
	shallow := size < largeModel && large <= shallowTensors
	room := maxUneven
	for i, t := range tensors {
		isFlattened := t.isVector() && size >= largeModel
		if exact[i] || isFlattened || t.isEven() {
			continue
		}
		exact[i] = t.len() <= room
		if exact[i] {
			room -= t.len()
		}
		compressible = compressible && exact[i] && !shallow
	}
	return exact, compressible
}

// NeedsRevision reports whether the model's values can change which tensors are exact. A tensor
// that starts as zeros, or as random numbers, shows its scales only once it is trained.
func (p *Plan) NeedsRevision() bool { return p.own && p.Len() >= SmallModel }

// Revised returns the plan for a round that starts from the given tensors. That is p itself if the
// same tensors are exact. A model below largeModel values that is not compressible never becomes
// so, because it may be linear.
func (p *Plan) Revised(tensors []Tensor) *Plan {
	if !p.NeedsRevision() {
		return p
	}
	now := NewPlan(tensors, p.vectors, true)
	compressible := now.compressible && (p.compressible || p.Len() >= largeModel)
	if compressible == p.compressible && slices.Equal(now.tiles, p.tiles) {
		return p
	}
	revised := *p
	revised.tiles = now.tiles
	revised.compressible = compressible
	revised.rotates = p.rotates && compressible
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

func (t Tensor) isVector() bool { return t.len() <= 1 || slices.Contains(t.Shape, t.len()) }

// isEven reports whether a tensor's values show that its rows and columns have like scales. A
// constant tensor shows nothing. Rows and columns of zeros, such as padding, do not count.
func (t Tensor) isEven() bool {
	if t.Values == nil { // the tensor only serves an estimate
		return true
	}
	if !slices.ContainsFunc(t.Values, func(x float32) bool { return x != t.Values[0] }) {
		return false
	}
	if t.isVector() {
		return true
	}
	// Leading dimensions of length 1, as in a table of position embeddings, make no rows.
	first := slices.IndexFunc(t.Shape, func(length int) bool { return length > 1 })
	rows := make([]float32, t.Shape[first])
	columns := make([]float32, len(t.Values)/len(rows))
	squares := make([]float32, len(columns))
	for i := range rows {
		row := t.Values[i*len(columns):][:len(columns)]
		kernel.Multiply(squares, row, row)
		kernel.Add(columns, columns, squares)
		rows[i] = float32(square(RMS(row)))
	}
	// A line of a few values can be tiny by chance, which only costs bytes.
	return areAlike(rows) && areAlike(columns)
}

func areAlike(squares []float32) bool {
	smallest := float32(math.Inf(1))
	for _, x := range squares {
		if x > 0 {
			smallest = min(smallest, x)
		}
	}
	return slices.Max(squares) <= maxSpread*maxSpread*smallest
}
