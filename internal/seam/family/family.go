// Package family is the seam between models and rounds. A model family turns a node's examples into
// integer vectors, turns their sum into the next model, and predicts. It knows nothing of bytes,
// keys or a round's phases.
//
// In each round a family either has a Tally, or learns by gradients. Package fedavg does the
// latter for all families, with its strategies, robust rules and DP-SGD. The families themselves
// are in model/internal/families.
package family

import "choir.example/internal/seam/parts"

// Family is a compiled architecture. It is immutable, and safe for concurrent use. A model's
// parameters are one flat slice, in which those that learn by gradients come first.
type Family interface {
	// Init writes the first parameters, the same bits for a seed on every processor.
	Init(params []float32, seed uint64)
	// Tally returns how a training round learns, or nil if it learns by gradients. Rounds count
	// from 1. A recurring job trains period rounds each time; period is 0 for other jobs.
	Tally(round, period uint64) Tally
	// Predictor returns a predictor that keeps params and only reads them.
	Predictor(params []float32) Predictor
}

// Growing is a family whose models and vectors are mostly room that is not sent.
type Growing interface {
	// UsualBytes estimates the size of a model's file during training, and of an update.
	UsualBytes() (model, update int64)
}

// Tally is a round that learns from the plain sum of the nodes' vectors.
type Tally interface {
	// Len is the length of the vectors.
	Len() int
	// Contribute turns examples x with targets y into a new vector of values within ±2^23. cache
	// belongs to these examples, or is nil. It saves time, and never changes the vector.
	Contribute(params, x, y []float32, cache *Cache) ([]int32, error)
	// Advance changes params into the next model's, with the same bits on every processor. It
	// must bear any sum, because nodes may lie.
	Advance(params []float32, sum []int64)
}

// Cache is what a tally keeps about a node's examples from round to round. Whoever holds examples
// holds a cache beside them, and drops it when they change. The zero value is empty. It is not for
// concurrent use.
type Cache struct{ kept any }

// Keep replaces the content of a cache.
func Keep(c *Cache, content any) { c.kept = content }

// Kept returns the content of a cache, which another family may have left there.
func Kept(c *Cache) any { return c.kept }

// Predictor writes the outputs of each example of x to out. It is safe for concurrent use.
type Predictor interface {
	Predict(x, out []float32)
}

// Handle takes a family through the public package model, without making the seam public.
type Handle struct {
	part   parts.Part
	family Family // nil for an architecture that is not compiled
}

// Wrap returns a handle.
func Wrap(part parts.Part, f Family) Handle { return Handle{part, f} }

// String names the family for people.
func (h Handle) String() string { return h.part.Name }

// Of returns the family of a compiled architecture.
func Of(h Handle) Family { return h.family }

// Part returns what the architecture needs and offers.
func Part(h Handle) parts.Part { return h.part }
