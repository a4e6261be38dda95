package model

import "choir.example/model/internal/families"

// MaxCountedItems bounds the ids of a model of counts. Nodes send a count for each pair of them.
const MaxCountedItems = families.MaxCountedItems

// Pairs is the number of counts that CountPairs writes; 0 for a network without counts.
func (n *Network) Pairs() int {
	if t := n.compiled.Tally(1, 0); t != nil {
		return t.Len()
	}
	return 0
}

// CountPairs counts how often each item followed each other one closely, in histories x with the
// next items y. Row a of the square table says what followed item a, and row 0 how often each item
// came at all. The tables of several nodes add up exactly.
func (n *Network) CountPairs(x, y []float32) ([]int32, error) {
	return n.compiled.Tally(1, 0).Contribute(nil, x, y, nil)
}

// SetCounts replaces the counted ones of a network's parameters by what follows from a table of
// CountPairs, or from a sum of such tables. The result has the same bits on every processor.
// Negative counts, which only a liar sends, are read as 0.
func SetCounts[T int32 | int64](n *Network, params []float32, table []T) {
	families.Advance(n.compiled.Tally(1, 0), params, table)
}
