// Package recommend makes examples for recommenders from the histories of users, scores all items
// for a user, and ranks the item that came next among them.
package recommend

import (
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/datasets"
	"choir.example/internal/encoding/seeds"
	"choir.example/model"
)

// Negatives is how many items are drawn for each one that a user has (He et al. 2017, §4.4: 3 to 6
// are best).
const Negatives = 4

// LeastItems is the fewest items that a user needs to be included, as in published results.
const LeastItems = 5

// StepValues is the number of values in a step of user and item.
const StepValues = 2

// Examples are what a recommender learns from, and the queries that measure it.
type Examples struct {
	Train            datasets.Set
	Validation, Test Queries
	// Redraw draws new negatives for an epoch. It is nil if there are none.
	Redraw func(epoch int)
	// Scorer scores all items for a query. It is nil if the network does so by itself.
	Scorer *Scorer
}

// Queries ask for the next item of each user.
type Queries struct {
	datasets.Set
	Seen [][]int32 // the items that each user has already
}

// Windows has an example for each item: the newest items before it, alone or each with its user.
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

// WithUsers turns windows of items into windows of steps, each a user and an item. users has the
// user of each example. An empty step has user 0.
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

// Pairs has examples of a user and an item: those that the user has, and negatives.
func Pairs(h *datasets.Histories, seed uint64) *Examples {
	e := userQueries(h, &Scorer{pairs: true, items: h.MaxItem + 1})
	e.Train = h.Pairs(Negatives, seed)
	e.Redraw = func(epoch int) {
		copy(e.Train.X, h.Pairs(Negatives,
			seeds.Derive("choir/train/v1", seed, "pairs", uint64(epoch))).X)
	}
	return e
}

// Ranked has examples of a user, an item that the user has, and negatives, of which the first item
// is to be ranked highest. items is the number of items in an example. Redraw must be called before
// the first epoch.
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

// userQueries has queries that name a user and nothing else.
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
