package datasets

import (
	"math/rand/v2"
	"slices"
)

// Histories holds each user's items in chronological order, for recommenders that learn from
// implicit feedback. An item appears once per user, at its first occurrence. A user's last item is
// for testing, the second to last for validation, and all others for training. User and item ids
// start at 1; 0 means no user or item.
type Histories struct {
	MaxUser, MaxItem int       // the largest ids
	User             []int32   // user ids in ascending order; the other slices use the same order
	Train            [][]int32 // training items, oldest first
	Validation, Test []int32   // each user's second-to-last item and last item
	Country          []int32   // country of each user's first purchase; nil if unknown
}

// Windows returns examples for next-item prediction. Each training item, except a user's first, is
// the target of one example. The example's input is the items that precede the target, cut or
// left-padded with 0 to the given length. Classes range from 0 to MaxItem.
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

// Queries returns one evaluation example per user. The target is the user's validation item or, if
// `test` is true, the test item. The input is the last `length` items before the target. The result
// `seen` lists all of each user's items before the target, which a recommender should not offer
// again.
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

// Pairs returns (user, item) examples with negative sampling. Each training item gives a positive
// example, with the target 1, followed by the given number of negative examples, with the target 0.
// A negative example uses a random item that is not among the user's training items. If there is no
// such item, the user gets no negative examples.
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
