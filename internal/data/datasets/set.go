// Package datasets holds examples in memory, for simulations and baselines: rows that are split for
// training, validation and testing, their features, and the histories of a recommender's users.
//
// Package model/data has aliases of its types, so their exported methods and fields are public.
package datasets

import (
	"fmt"
	"math/rand/v2"

	"choir.example/internal/data/schemas"
)

// Set holds examples in the form that trainers take. It is for public data sets and baselines in
// one place, never for a node's rows.
type Set struct {
	X     []float32 // inputs, one example after the other
	Y     []float32 // targets, one example after the other: class, 0 or 1, or next id
	Input []int     // shape of one example in X: [features], [ids], or [height, width, channels]
	// number of targets in an example: 1, or one for each time step; 0 for losses that rank values of
	// X
	Targets int
	Classes int // targets are 0 to Classes-1; 1 for a target that is 0 or 1
}

// Len is the number of examples.
func (s *Set) Len() int {
	if s.Targets == 0 {
		return len(s.X) / s.Values()
	}
	return len(s.Y) / s.Targets
}

// Values is the number of values in X for one example.
func (s *Set) Values() int {
	n := 1
	for _, side := range s.Input {
		n *= side
	}
	return n
}

// emptyLike returns an empty set of the same form with capacity for n examples.
func (s *Set) emptyLike(n int) Set {
	c := *s
	c.X, c.Y = make([]float32, 0, n*s.Values()), make([]float32, 0, n*s.Targets)
	return c
}

// take appends the i-th example of another set.
func (s *Set) take(from *Set, i int) {
	n, m := from.Values(), from.Targets
	s.X, s.Y = append(s.X, from.X[i*n:(i+1)*n]...), append(s.Y, from.Y[i*m:(i+1)*m]...)
}

// Divide copies a random share of the examples, from 0 to 1, into part and all others into rest,
// both in their old order.
func (s *Set) Divide(share float64, seed uint64) (rest, part Set) {
	all := s.Len()
	n := int(min(max(share, 0), 1) * float64(all))
	chosen := make([]bool, all)
	rng := rand.New(rand.NewPCG(seed, 0x646976696465))
	for _, i := range rng.Perm(all)[:n] {
		chosen[i] = true
	}
	rest, part = s.emptyLike(all-n), s.emptyLike(n)
	for i, c := range chosen {
		if c {
			part.take(s, i)
		} else {
			rest.take(s, i)
		}
	}
	return rest, part
}

// Tabular divides rows like Split and standardises them by the statistics of the training part.
func Tabular(
	s *schemas.Schema, rows []schemas.Row, seed uint64,
) (train, validation, test Set, stats *schemas.Statistics, err error) {
	return Split(s, rows, seed).Sets(s)
}

// Sets returns the parts as examples, standardised by the statistics of the training part.
func (p Parts) Sets(
	s *schemas.Schema,
) (train, validation, test Set, stats *schemas.Statistics, err error) {
	all := len(p.Train) + len(p.Validation) + len(p.Held)
	if len(p.Train) == 0 {
		return Set{}, Set{}, Set{}, nil,
			fmt.Errorf("%d rows leave none to learn from, want 10 or more", all)
	}
	if err := CheckMemory(s, len(p.Train)+len(p.Validation)+len(p.Held)); err != nil {
		return Set{}, Set{}, Set{}, nil, err
	}
	if stats, err = schemas.NewStatistics(s, schemas.Collect(s, p.Train)); err != nil {
		return Set{}, Set{}, Set{}, nil, fmt.Errorf("%d rows to learn from: %w", len(p.Train), err)
	}
	set := func(rows []schemas.Row) Set {
		x, y := stats.Matrix(rows)
		return Set{X: x, Y: y, Input: s.Input(), Targets: 1, Classes: s.Classes()}
	}
	return set(p.Train), set(p.Validation), set(p.Held), stats, nil
}
