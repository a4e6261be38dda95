package basket

// related sums the item-to-item signal of one request. Most votes are for an item that already has
// some, so a table by item is quicker than the candidates. Its zero value is empty.
type related struct {
	sums  []float32 // by item
	voted []bool    // by item
	items []int32   // those with votes, in the order of their first
}

// vote adds an item's neighbours, multiplied by the given weight.
func (r *related) vote(m *Model, item int32, weight float32) {
	r.sums = lengthen(r.sums, m.ids())
	r.voted = lengthen(r.voted, m.ids())
	neighbours, weights := m.row(item)
	n := len(r.items)
	items := lengthen(r.items, n+len(neighbours))
	sums := r.sums
	voted := r.voted[:len(sums)]
	weights = weights[:len(neighbours)]
	for k, neighbour := range neighbours {
		id := int32(neighbour)
		if id == 0 {
			break
		}
		sums[id] += weight * weights[k]
		// A branch on `voted` would be hard to predict.
		items[n] = id
		n += oneIf(!voted[id])
		voted[id] = true
	}
	r.items = items[:n]
}

// drain calls `each` for the items with a positive sum, and removes all votes.
func (r *related) drain(each func(item int32, sum float32)) {
	for _, item := range r.items {
		if sum := r.sums[item]; sum > 0 {
			each(item, sum)
		}
		r.sums[item] = 0
		r.voted[item] = false
	}
	r.items = r.items[:0]
}
