package model

import "choir.example/model/internal/families"

// MaxCountedItems is the maximum number of item ids in a recommender that uses co-occurrence
// counts. The limit exists because nodes send a count for each pair of items.
const MaxCountedItems = families.MaxCountedItems

// Pairs returns the length of the result of CountPairs, which is a table of item co-occurrence
// counts. It returns 0 if the network does not use such counts.
func (n *Network) Pairs() int {
	if t := n.compiled.Tally(1, 0); t != nil {
		return t.Len()
	}
	return 0
}

// CountPairs counts how often each item closely followed each other item, given histories x and
// their next items y. The result is a square table: row a counts the items that followed item a,
// and row 0 holds each item's total count. Tables from several nodes can be summed exactly.
func (n *Network) CountPairs(x, y []float32) ([]int32, error) {
	return n.compiled.Tally(1, 0).Contribute(nil, x, y, nil)
}

// SetCounts sets the parameters of a recommender's co-occurrence layer from a table of item pair
// counts. The table is a result of CountPairs, or a sum of such results. The parameters are
// bit-identical on every processor. Negative counts, which only a Byzantine node would send, are
// treated as 0.
func SetCounts[T int32 | int64](n *Network, params []float32, table []T) {
	families.Advance(n.compiled.Tally(1, 0), params, table)
}
