// Package recommend trains and evaluates recommenders on user histories. [Windows], [Pairs] and
// [Ranked] build the training examples and evaluation queries. [Scorer] scores all items for a user
// and computes the rank of the item that the user chose next.
package recommend

import (
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/datasets"
	"choir.example/internal/encoding/seeds"
	"choir.example/model"
)

// Negatives is the number of negative items sampled for each item that a user has (He et al. 2017,
// §4.4: 3 to 6 work best).
const Negatives = 4

// MinItems is the minimum length of a user's history. Users with fewer items are excluded from a
// data set. Published results use the same minimum.
const MinItems = 5

// StepValues is the number of input values at each position of a sequence: a user id and an item
// id.
const StepValues = 2

// Examples holds a recommender's training examples and its evaluation queries.
type Examples struct {
	Train            datasets.Set
	Validation, Test Queries
	// Redraw samples new negative items for an epoch. It is nil if the examples have no negatives.
	Redraw func(epoch int)
	// Scorer computes the score of every item during evaluation. It is nil if the network already
	// outputs a score for every item.
	Scorer *Scorer
}

// Queries holds one evaluation example per user, whose target is the user's next item.
type Queries struct {
	datasets.Set
	Seen [][]int32 // the items that each user has already
}

// Windows builds one example for each item in the users' histories. The example predicts that item
// from the preceding items, and `length` is the number of those items. If `users` is true, each
// input item is paired with its user.
func Windows(h *datasets.Histories, length int, users bool) *Examples {
	e := &Examples{Train: h.Windows(length)}
	e.Validation.Set, e.Validation.Seen = h.Queries(length, false)
	e.Test.Set, e.Test.Seen = h.Queries(length, true)
	if !users {
		return e
	}
	var of []int32
	for u, items := range h.Train {
		of = append(of, slices.Repeat(h.User[u:u+1], len(items)-1)...)
	}
	WithUsers(&e.Train, of)
	WithUsers(&e.Validation.Set, h.User)
	WithUsers(&e.Test.Set, h.User)
	return e
}

// WithUsers rewrites each example from a sequence of item ids to a sequence of (user, item) pairs.
// users[i] is the user of example i. Positions that are padding get the user id 0.
func WithUsers(s *datasets.Set, users []int32) {
	width := s.Values()
	x := make([]float32, 0, len(s.X)*StepValues)
	for i, item := range s.X {
		user := float32(users[i/width])
		if item == 0 {
			user = 0
		}
		x = append(x, user, item)
	}
	s.X, s.Input = x, []int{width, StepValues}
}

// Pairs builds (user, item) examples, both for the items that each user has and for sampled
// negatives.
func Pairs(h *datasets.Histories, seed uint64) *Examples {
	e := userQueries(h, &Scorer{pairs: true, items: h.MaxItem + 1})
	e.Train = h.Pairs(Negatives, seed)
	e.Redraw = func(epoch int) {
		copy(e.Train.X, h.Pairs(Negatives,
			seeds.Derive("choir/train/v1", seed, "pairs", uint64(epoch))).X)
	}
	return e
}

// Ranked builds examples for ranking losses. Each example holds a user, one item from that user's
// history, and sampled negative items. The item from the history should rank highest. `items` is
// the total number of items per example. Call Redraw on the result before the first epoch.
func Ranked(h *datasets.Histories, items int, seed uint64) *Examples {
	e := userQueries(h, &Scorer{items: h.MaxItem + 1})
	width := 1 + items
	e.Train = datasets.Set{Input: []int{width}, Classes: items}
	for u, bought := range h.Train {
		for _, item := range bought {
			x := make([]float32, width)
			x[0], x[1] = float32(h.User[u]), float32(item)
			e.Train.X = append(e.Train.X, x...)
		}
	}
	e.Redraw = func(epoch int) {
		rng := rand.New(rand.NewPCG(seeds.Derive("choir/train/v1", seed, "negatives", uint64(epoch)), 0))
		model.DrawNegatives(e.Train.X, width, 1, h.MaxItem+1, rng)
	}
	return e
}

// userQueries builds the validation and test examples for a model that recommends from the user id
// alone, without a history.
func userQueries(h *datasets.Histories, scorer *Scorer) *Examples {
	e := &Examples{Scorer: scorer}
	e.Validation.Set, e.Validation.Seen = h.Queries(1, false)
	e.Test.Set, e.Test.Seen = h.Queries(1, true)
	users := make([]float32, len(h.User))
	for i, u := range h.User {
		users[i] = float32(u)
	}
	e.Validation.X, e.Test.X = users, users
	return e
}
