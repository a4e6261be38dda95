package families

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/encoding/sparse"
	"choir.example/internal/job/family"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// pairWeights[i] is the amount that is added to the co-occurrence count of two items when they
// occur i+1 positions apart.
var pairWeights = [...]int32{12, 6, 4, 3, 2}

const (
	// maxPair is the maximum count that one node reports for a pair. It is small enough to fit in
	// an update.
	maxPair = 1<<23 - 1
	// maxDeviceRepeats is how often one device's purchase of an item, or of two in a row, can count.
	maxDeviceRepeats = 3
	// countSmoothing is added to the total of an item's co-occurrence counts, so that a rare item
	// has little influence on predictions. It corresponds to about ten purchases of the item.
	countSmoothing = 800
)

// pairTally implements the round that collects co-occurrence counts. Each node sends a table of how
// often each item followed each other item. The sum of these tables equals the table that would be
// computed from all nodes' data together.
type pairTally struct{ *counts }

func (p pairTally) Len() int { return p.items * p.items }

// Bounds returns the largest co-occurrence count that a node with the given number of examples can
// report. That count is reached if all examples consist of one repeated item.
func (p pairTally) Bounds(examples int64) []family.Span {
	var each int64
	for _, weight := range pairWeights {
		each += int64(weight)
	}
	return []family.Span{{Len: p.Len(), Stride: 1, Max: min(examples*each, maxPair)}}
}

// DeviceBound limits each count of a device, and its totals of items and of pairs.
func (p pairTally) DeviceBound(examples int) *family.DeviceBound {
	// These arrays have one element for row 0, which counts items, and one for the rows of pairs.
	each := [2]int32{maxDeviceRepeats, maxDeviceRepeats * pairWeights[0]}
	totals := [2]int64{int64(examples), int64(examples) * p.Bounds(1)[0].Max}
	part := func(at int32) int { return min(int(at)/p.items, 1) }
	clip := func(indexes, values []int32) {
		for i, at := range indexes {
			values[i] = min(values[i], each[part(at)])
		}
	}
	check := func(indexes, values []int32) error {
		left := totals
		for i, at := range indexes {
			left[part(at)] -= int64(values[i])
			if values[i] < 0 || values[i] > each[part(at)] || left[part(at)] < 0 {
				return fmt.Errorf("the counts exceed the bound for one device with %d examples", examples)
			}
		}
		return nil
	}
	return &family.DeviceBound{Examples: examples, Values: examples * (1 + len(pairWeights)),
		Clip: clip, Check: check}
}

// Examples returns the number of examples that were counted in the co-occurrence table. Each
// example adds exactly 1 to row 0 of the table, so the result is the sum of that row.
func (p pairTally) Examples(table []int32) (examples int64) {
	for _, n := range table[:p.items] {
		examples += int64(n)
	}
	return examples
}

// Contribute returns a square table of how often each item closely followed each other item. x
// holds the histories, and y holds the next item of each history. Row i of the table counts the
// items that followed item i. Row 0 counts how often each item appears in y. The tables of several
// nodes can be summed exactly.
func (p pairTally) Contribute(_, x, y []float32, _ *family.Cache) ([]int32, error) {
	table := make([]int32, p.Len())
	return table, p.CountInto(sparse.Dense(table), nil, x, y, nil)
}

func (p pairTally) ContributeFrom(
	_ []float32, from family.Source, _ *family.Cache,
) ([]int32, error) {
	table := make([]int32, p.Len())
	return table, p.CountInto(sparse.Dense(table), nil, nil, nil, from)
}

func (p pairTally) CountInto(table *sparse.Builder, _, x, y []float32, from family.Source) error {
	counted, width := 0, len(p.positionWeights)
	switch {
	case from != nil && from.Len() > 0:
		return family.EachChunk(from, width, family.ChunkRows(width), func(x, y []float32) error {
			counted += len(y)
			return p.count(table, counted-len(y), x, y)
		})
	case from != nil || len(y) == 0:
		return flat.ErrEmpty
	case len(x) != len(y)*width:
		return fmt.Errorf("got %d input values and %d targets; expected %d values and 1 target "+
			"per example", len(x), len(y), width)
	}
	return p.count(table, 0, x, y)
}

// count adds the item pairs of the examples to the co-occurrence table. `first` is the number of
// the first example, for use in error messages.
func (p pairTally) count(table *sparse.Builder, first int, x, y []float32) error {
	items, width := p.items, len(p.positionWeights)
	for i, target := range y {
		if nn.ID(target, items) < 0 || target != float32(int(target)) {
			return fmt.Errorf("example %d: the target is %v; expected a class from 0 to %d: %w",
				first+i, target,
				items-1, nn.ErrTarget)
		}
		table.Add(int(target), 1, maxPair)
		for back, weight := range pairWeights[:min(width, len(pairWeights))] {
			v := x[(i+1)*width-1-back]
			if item := nn.ID(v, items); item < 0 {
				return fmt.Errorf("example %d: the item is %v; expected 0 to %d: %w",
					first+i, v, items-1, nn.ErrID)
			} else if item > 0 {
				table.Add(item*items+int(target), weight, maxPair)
			}
		}
	}
	return nil
}

func (p pairTally) Advance(params []float32, table []int64) { setCounts(p, params, table) }

// Advance updates the model parameters from the sum of the nodes' updates. Unlike Tally.Advance, it
// also accepts an int32 sum. This avoids copying a large table of co-occurrence counts to int64.
func Advance[T int32 | int64](t family.Tally, params []float32, sum []T) {
	if p, ok := t.(pairTally); ok {
		setCounts(p, params, sum)
		return
	}
	wide := make([]int64, len(sum))
	for i, v := range sum {
		wide[i] = int64(v)
	}
	t.Advance(params, wide)
}

// setCounts recomputes the recommender's parameters from the co-occurrence table summed over all
// nodes. It stores each item's popularity, and the ids and relative frequencies of the items that
// occur most often near it. Negative counts, which only a Byzantine node would send, are treated as
// 0.
func setCounts[T int32 | int64](p pairTally, params []float32, table []T) {
	clear(params[p.offset:])
	shares, neighbours, popularity := p.split(params[p.offset:])
	count := func(a, b int) int64 { return max(int64(table[a*p.items+b]), 0) }
	var purchases int64
	for b := range p.items {
		purchases += count(0, b) + 1
	}
	for b := range p.items {
		popularity[b] = float32(float64(count(0, b)+1) / float64(purchases))
	}
	var row []neighbour
	for a := 1; a < p.items; a++ {
		row = row[:0]
		sum := int64(countSmoothing)
		for b := 1; b < p.items; b++ {
			// An occurrence of item b just after item a has twice the weight of one just before it.
			if both := 2*count(a, b) + count(b, a); both > 0 && (a != b || p.repeats) {
				row, sum = append(row, neighbour{b, both}), sum+both
			}
		}
		slices.SortFunc(row, moreFrequent)
		for k, b := range row[:min(len(row), p.maxNeighbours)] {
			neighbours[a*p.maxNeighbours+k] = float32(b.item)
			shares[a*p.maxNeighbours+k] = float32(float64(b.count) / float64(sum))
		}
	}
}

type neighbour struct {
	item  int
	count int64
}

func moreFrequent(a, b neighbour) int { return cmp.Or(cmp.Compare(b.count, a.count), a.item-b.item) }
