// Package datasets holds examples in memory for simulations and baselines. Split divides rows into
// training, validation and test splits, Set holds their feature matrices, Source computes features
// batch by batch, and Histories holds per-user item sequences for recommenders.
//
// Package model/data declares aliases of these types, so their exported methods and fields are part
// of the public API.
package datasets

import (
	"fmt"
	"math/rand/v2"

	"choir.example/internal/data/schemas"
)

// Set holds examples as flat arrays of inputs and targets, ready for training. It is used for
// public data sets and pooled baselines, never for a node's rows.
type Set struct {
	X []float32 // the inputs of all examples, concatenated
	// Y holds the targets of all examples, concatenated. A target is a class index, a binary label
	// (0 or 1), or the next id in a sequence.
	Y     []float32
	Input []int // shape of one example in X: [features], [ids], or [height, width, channels]
	// `Targets` is the number of values in Y per example. It is normally 1. If each time step has a
	// target, it is the number of time steps. It is 0 for a ranking loss, which is computed from X
	// alone.
	Targets int
	Classes int // number of classes (targets are 0 to Classes-1); 1 for a binary target
}

// Len returns the number of examples.
func (s *Set) Len() int {
	if s.Targets == 0 {
		return len(s.X) / s.Values()
	}
	return len(s.Y) / s.Targets
}

// Values returns the number of values in X per example.
func (s *Set) Values() int {
	n := 1
	for _, side := range s.Input {
		n *= side
	}
	return n
}

// emptyLike returns an empty set with the same shape as s and capacity for n examples.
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

// Divide splits the examples at random into two new sets. The second set gets the given fraction of
// the examples, between 0 and 1, and the first set gets the remainder. Both sets keep the original
// order.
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

// Tabular splits rows as Split does and standardises them using the statistics of the training
// split.
func Tabular(
	s *schemas.Schema, rows []schemas.Row, seed uint64,
) (train, validation, test Set, stats *schemas.Statistics, err error) {
	return Split(s, rows, seed).Sets(s)
}

// Sets converts the splits to examples, standardised using the statistics of the training split.
func (p Parts) Sets(
	s *schemas.Schema,
) (train, validation, test Set, stats *schemas.Statistics, err error) {
	all := len(p.Train) + len(p.Validation) + len(p.Held)
	if len(p.Train) == 0 {
		return Set{}, Set{}, Set{}, nil,
			fmt.Errorf("splitting %d rows leaves none for training; provide at least 10 rows", all)
	}
	if err := CheckMemory(s, len(p.Train)+len(p.Validation)+len(p.Held)); err != nil {
		return Set{}, Set{}, Set{}, nil, err
	}
	if stats, err = schemas.NewStatistics(s, schemas.Collect(s, p.Train)); err != nil {
		return Set{}, Set{}, Set{}, nil, fmt.Errorf("%d training rows: %w", len(p.Train), err)
	}
	set := func(rows []schemas.Row) Set {
		x, y := stats.Matrix(rows)
		return Set{X: x, Y: y, Input: s.Input(), Targets: 1, Classes: s.Classes()}
	}
	return set(p.Train), set(p.Validation), set(p.Held), stats, nil
}
