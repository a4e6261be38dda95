package model

import (
	"cmp"
	"fmt"
	"slices"
)

// pairWeights say how much a pair counts if its items are 1, 2, … places apart.
var pairWeights = [...]int32{12, 6, 4, 3, 2}

const (
	// maxPair is the largest count of one pair in one place. It fits an update.
	maxPair = 1<<23 - 1
	// doubt is added to the sum of an item's counts, about as much as ten purchases add. So a rare
	// item has a weak vote.
	doubt = 800
)

// Pairs is the number of counts that CountPairs writes; 0 for a network without counts.
func (n *Network) Pairs() int {
	if n.counts == nil {
		return 0
	}
	return n.counts.items * n.counts.items
}

// CountPairs counts how often each item followed each other one closely, in histories x with the
// next items y. Row a of the square table says what followed item a, and row 0 how often each item
// came at all. The tables of several nodes add up exactly.
func (n *Network) CountPairs(x, y []float32) ([]int32, error) {
	items, width := n.counts.items, n.Inputs()
	if len(y) == 0 {
		return nil, ErrEmpty
	}
	if len(x) != len(y)*width {
		return nil, fmt.Errorf("%d values and %d targets, want %d and 1 an example", len(x), len(y),
			width)
	}
	table := make([]int32, n.Pairs())
	add := func(at int, weight int32) { table[at] = min(table[at]+weight, maxPair) }
	for i, target := range y {
		if !n.loss.accepts(target) {
			return nil, fmt.Errorf("example %d: target %v, want %s: %w", i, target, n.loss.wants(),
				ErrTarget)
		}
		add(int(target), 1)
		for back, weight := range pairWeights[:min(width, len(pairWeights))] {
			v := x[(i+1)*width-1-back]
			if item := id(v, items); item < 0 {
				return nil, fmt.Errorf("example %d: item %v, want 0 to %d: %w", i, v, items-1, ErrID)
			} else if item > 0 {
				add(item*items+int(target), weight)
			}
		}
	}
	return table, nil
}

// SetCounts replaces the counted ones of a network's parameters by what follows from a table of
// CountPairs, or from a sum of such tables. The result has the same bits on every processor.
// Negative counts, which only a liar sends, are read as 0.
func SetCounts[T int32 | int64](n *Network, params []float32, table []T) {
	c := n.counts
	clear(n.last().of(params))
	shares, neighbours, popularity := c.parts(n.last().of(params))
	count := func(a, b int) int64 { return max(int64(table[a*c.items+b]), 0) }
	var purchases int64
	for b := range c.items {
		purchases += count(0, b) + 1
	}
	for b := range c.items {
		popularity[b] = float32(float64(count(0, b)+1) / float64(purchases))
	}
	var row []neighbour
	for a := 1; a < c.items; a++ {
		row = row[:0]
		sum := int64(doubt)
		for b := 1; b < c.items; b++ {
			// what came before an item counts half as much as what followed it
			if both := 2*count(a, b) + count(b, a); both > 0 && a != b {
				row, sum = append(row, neighbour{b, both}), sum+both
			}
		}
		slices.SortFunc(row, moreFrequent)
		for k, b := range row[:min(len(row), c.kept)] {
			neighbours[a*c.kept+k] = float32(b.item)
			shares[a*c.kept+k] = float32(float64(b.count) / float64(sum))
		}
	}
}

type neighbour struct {
	item  int
	count int64
}

func moreFrequent(a, b neighbour) int { return cmp.Or(cmp.Compare(b.count, a.count), a.item-b.item) }
