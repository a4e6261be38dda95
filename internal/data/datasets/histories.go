package datasets

import (
	"math/rand/v2"
	"slices"
)

// Histories holds the items of each user in the order of time, for recommenders that learn from
// implicit feedback. Each item occurs once, at its first time. A user's last item is for testing,
// the one before for validation, and all others for training. Ids of users and items begin with 1;
// 0 means none.
type Histories struct {
	MaxUser, MaxItem int       // the largest ids
	User             []int32   // id of each user, ascending; the other slices have the same order
	Train            [][]int32 // training items, the oldest first
	Validation, Test []int32   // the second last item, and the last
	Country          []int32   // country of each user's first purchase; nil if unknown
}

// Windows returns an example for each training item except a user's first: the input is the newest
// length items before it, padded with 0 in front, and the target is the item. Classes are 0 to
// MaxItem.
func (h *Histories) Windows(length int) Set {
	s := Set{Input: []int{length}, Targets: 1, Classes: h.MaxItem + 1}
	for _, items := range h.Train {
		for i := 1; i < len(items); i++ {
			s.X = appendNewest(s.X, items[:i], length)
			s.Y = append(s.Y, float32(items[i]))
		}
	}
	return s
}

// Queries returns, for each user, the window before the next item, and that item as target. The
// next item is the validation item or, for test, the one after it. seen holds all items before it,
// which a recommender should not offer again.
func (h *Histories) Queries(length int, test bool) (s Set, seen [][]int32) {
	s = Set{Input: []int{length}, Targets: 1, Classes: h.MaxItem + 1}
	for u, items := range h.Train {
		next := h.Validation[u]
		if test {
			items, next = append(slices.Clip(items), next), h.Test[u]
		}
		s.X = appendNewest(s.X, items, length)
		s.Y = append(s.Y, float32(next))
		seen = append(seen, items)
	}
	return s, seen
}

func appendNewest(x []float32, items []int32, length int) []float32 {
	items = items[max(0, len(items)-length):]
	x = append(x, make([]float32, length-len(items))...)
	for _, id := range items {
		x = append(x, float32(id))
	}
	return x
}

// Pairs returns pairs of a user and an item. Each training item has the target 1 and is followed by
// a number of random other items with the target 0, which are not among the user's training items.
// A user who has all items gets none of these.
func (h *Histories) Pairs(negatives int, seed uint64) Set {
	s := Set{Input: []int{2}, Targets: 1, Classes: 1}
	rng := rand.New(rand.NewPCG(seed, 0x7061697273))
	for u, items := range h.Train {
		seen := map[int32]bool{}
		for _, item := range items {
			seen[item] = true
		}
		user := float32(h.User[u])
		for _, item := range items {
			s.X, s.Y = append(s.X, user, float32(item)), append(s.Y, 1)
			for n := 0; n < negatives && len(seen) < h.MaxItem; {
				other := int32(1 + rng.IntN(h.MaxItem))
				if !seen[other] {
					s.X, s.Y = append(s.X, user, float32(other)), append(s.Y, 0)
					n++
				}
			}
		}
	}
	return s
}
