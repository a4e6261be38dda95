package tiles

import (
	"maps"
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
	// set of centroids.
	largeModel     = 1_000_000
	shallowTensors = 2
	// maxSpread is the greatest ratio between the scales of two rows or columns of an even tensor.
	maxSpread = 64
	// maxUneven limits the values in uneven tensors that are exact. Masked, each takes 13 bytes in an
	// update and 24 in a sum, so more could exceed a coordinator's limits.
	maxUneven = 1 << 23
)

// precision says how a tensor's values travel.
type precision uint8

const (
	rounded precision = iota
	exact
	// fine is for a constant or uneven tensor that is too large to be exact. With masks, it is
	// rounded about as finely as without them; see PackedBits.
	fine
)

// precisionsOf returns the precision of each tensor of a user's own model, and whether the rounded
// tensors may be compressed.
//
// A network has at least two matrices. A model with only one is linear or a set of centroids, for
// which an update is the answer itself, not a small step. Noise would stay in the result.
//
// A matrix must also be even. Otherwise its small rows or columns may multiply large features, and
// the noise that suits the others would ruin them. A pretrained network's dead units look the same,
// and cannot be told apart. If such matrices are too large to be exact, nothing is compressed.
func precisionsOf(tensors []Tensor) (all []precision, compressible bool) {
	all = slices.Repeat([]precision{exact}, len(tensors))
	var size, large, matrices int
	for i, t := range tensors {
		size += t.len()
		if t.len() >= smallVector || t.len() >= smallTensor && !t.isVector() {
			all[i] = rounded
			large++
		}
		if !t.isVector() {
			matrices++
		}
	}
	if size < SmallModel {
		return slices.Repeat([]precision{exact}, len(tensors)), false
	}
	compressible = matrices != 1
	shallow := size < largeModel && large <= shallowTensors
	uneven := map[int][]int{} // the indexes of uneven tensors, by their length
	for i, t := range tensors {
		switch {
		case all[i] == exact || !t.wasConstant && t.isEven():
		case t.isVector() && size >= largeModel: // a flattened network does not start constant
			all[i] = fine
			compressible = false
		default:
			uneven[t.len()] = append(uneven[t.len()], i)
		}
	}
	// The shortest come first, and equal ones together, so that the tensors' order does not matter.
	total := 0
	for _, length := range slices.Sorted(maps.Keys(uneven)) {
		total += length * len(uneven[length])
		for _, i := range uneven[length] {
			all[i] = exact
			if total > maxUneven {
				all[i] = fine
			}
		}
		compressible = compressible && !shallow && total <= maxUneven
	}
	return all, compressible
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
	// A vector's trained values cannot show its scales, so one that started constant stays fine.
	tensors = slices.Clone(tensors)
	tiles := p.tiles
	for i, t := range tensors {
		tensors[i].wasConstant = len(tiles) > 0 && tiles[0].fine && t.isVector()
		tiles = tiles[min((t.len()+Size-1)/Size, len(tiles)):]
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
	// A line of a few values can be tiny by chance. That errs towards precision.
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
