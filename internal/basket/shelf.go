package basket

import (
	"cmp"
	"math/bits"
	"slices"
)

// leafItems is the number of items in a leaf of a shelf's tree.
const leafItems = 8

// blend weights the two kinds of popularity. It is the whole score of an item that no other signal
// of the request has.
type blend struct {
	local  float64 // multiplies popularity.weights
	shared float32 // multiplies Model.popularity
}

// of never decreases if an argument grows. The conversions prevent a fused multiply-add, so that
// bounds and scores are rounded alike.
func (b blend) of(local float64, shared float32) float32 {
	return float32(b.local*local) + float32(b.shared*shared)
}

// bound describes the best that the offered items of a subtree can do. Its zero value has none.
type bound struct {
	local  float64
	shared float32
	first  int32 // the item that wins ties
}

// limit returns a score that no item within a bound exceeds.
func (b blend) limit(within bound) float32 { return b.of(within.local, within.shared) }

// shelf finds the most popular items of a set for any blend, by branch and bound in a binary tree.
// The items are sorted by their federated popularity, which never changes. Items of one subtree are
// thus alike in that, and its bound is tight.
type shelf struct {
	*shelves
	items []int32
	later map[int32]int // the positions of the items that were added after sorting
	// bounds has the root at 1, and the children of node n at 2n and 2n+1. The second half is
	// leaves.
	bounds []bound
}

// newShelf returns the shelf of some items, which it sorts and retains.
func newShelf(of *shelves, items []int32) *shelf {
	slices.SortFunc(items, of.compare)
	f := &shelf{shelves: of, items: slices.Compact(items)}
	f.build()
	return f
}

func (s *shelves) compare(a, b int32) int {
	if x, y := s.model.share(a), s.model.share(b); x != y {
		return cmp.Compare(y, x)
	}
	return cmp.Compare(a, b)
}

func (f *shelf) build() {
	f.bounds = make([]bound, 2<<bits.Len(uint(len(f.items)/leafItems)))
	for node := len(f.bounds) - 1; node > 0; node-- {
		f.refresh(node)
	}
}

// update adds an item if it is new, and otherwise follows a change to it.
func (f *shelf) update(item int32) {
	at, found := f.later[item]
	if !found {
		at, found = slices.BinarySearchFunc(f.items[:len(f.items)-len(f.later)], item, f.compare)
	}
	if !found {
		if f.later == nil {
			f.later = map[int32]int{}
		}
		at = len(f.items)
		f.later[item] = at
		f.items = append(f.items, item)
	}
	leaf := len(f.bounds)/2 + at/leafItems
	if leaf == len(f.bounds) {
		f.build()
		return
	}
	for node := leaf; node > 0 && f.refresh(node); node /= 2 {
	}
}

// refresh computes a node's bound from its items or children, and reports whether it has changed.
func (f *shelf) refresh(node int) bool {
	var b bound
	if node < len(f.bounds)/2 {
		b = f.merge(f.bounds[2*node], f.bounds[2*node+1])
	} else {
		for _, item := range f.leaf(node) {
			if f.offers(item) {
				b = f.merge(b, bound{f.recent.weights[item], f.model.share(item), item})
			}
		}
	}
	changed := b != f.bounds[node]
	f.bounds[node] = b
	return changed
}

func (f *shelf) leaf(node int) []int32 {
	from := min((node-len(f.bounds)/2)*leafItems, len(f.items))
	return f.items[from:min(from+leafItems, len(f.items))]
}

func (f *shelf) merge(a, b bound) bound {
	if a.first == 0 || b.first == 0 {
		return cmp.Or(a, b)
	}
	if f.assortment.precedes(b.first, a.first) {
		a.first = b.first
	}
	return bound{max(a.local, b.local), max(a.shared, b.shared), a.first}
}

// search describes a request for popular items.
type search struct {
	blend
	below int32    // only lower ids are wanted; it must not separate items that the release lacks
	best  *ranking // the items so far
	found func(item int32)
}

// search passes each item of a subtree to q.found that the ranking would accept at that moment.
func (f *shelf) search(q *search, node int) {
	b := f.bounds[node]
	if b.first == 0 || b.first >= q.below || !q.best.accepts(b.first, q.limit(b)) {
		return
	}
	if node < len(f.bounds)/2 {
		better := 2 * node
		if q.limit(f.bounds[better+1]) > q.limit(f.bounds[better]) {
			better++
		}
		f.search(q, better)
		f.search(q, better^1)
		return
	}
	for _, item := range f.leaf(node) {
		score := q.of(f.recent.weights[item], f.model.share(item))
		if item < q.below && q.best.accepts(item, score) && f.offers(item) {
			q.found(item)
		}
	}
}
