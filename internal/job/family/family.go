// Package family is the interface between models and rounds. A model family turns a node's examples
// into integer vectors, turns their sum into the next model, and predicts. It knows nothing of
// bytes, keys or a round's phases.
//
// In each round a family either has a Tally, or learns by gradients. Package fedavg does the
// latter for all families, with its strategies, robust rules and DP-SGD. The families themselves
// are in model/internal/families.
package family

import (
	"math/rand/v2"

	"choir.example/internal/job/capability"
)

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
	// TypicalBytes estimates the size of a model's file during training, and of an update.
	TypicalBytes() (model, update int64)
}

// Coarsening is a family that can learn the same kind of model from smaller vectors.
type Coarsening interface {
	// Coarse returns the family that does.
	Coarse() Family
}

// The values of compression.histograms.
const (
	ExactHistograms  = "exact"
	CoarseHistograms = "coarse"
)

// Tally is a round that learns from the plain sum of the nodes' vectors.
type Tally interface {
	// Len is the length of the vectors.
	Len() int
	// Contribute turns examples x with targets y into a new vector of values within ±2^23. cache
	// belongs to these examples, or is nil. It saves time, and never changes the vector.
	Contribute(params, x, y []float32, cache *Cache) ([]int32, error)
	// ContributeFrom returns the same vector as Contribute, for the examples of a source. cache may
	// have served other examples, or be nil. It stays within the source's CacheBytes.
	ContributeFrom(params []float32, from Source, cache *Cache) ([]int32, error)
	// Advance changes params into the next model's, with the same bits on every processor. It
	// must bear any sum, because nodes may lie.
	Advance(params []float32, sum []int64)
}

// RoundInRun returns a training round's place, from 1, in a run whose rounds follow the number
// began.
func RoundInRun(round, began uint64) uint64 {
	if round > began {
		return round - began
	}
	return round
}

// Recounts reports whether a training round is the first of its period.
func Recounts(round, period uint64) bool {
	return round == 1 || period > 0 && round > 0 && (round-1)%period == 0
}

// Bounded is a Tally that knows tighter bounds than ±2^23. Masked vectors are dense, and as wide as
// their bounds.
type Bounded interface {
	// Bounds describes every coordinate of the vector of up to so many examples, at most 2^40. Only
	// Min and Max depend on their number.
	Bounds(examples int64) []Span
	// Examples returns the number of examples behind a node's vector, or 0 if it does not tell.
	Examples(vector []int32) int64
}

// Span is Len numbers from Min to Max in a vector, at At, At+Stride, and so on. Min is at most
// 0. If High is not 0, each number has two digits: a signed one of 16 bits at its place, and the
// rest High places later.
type Span struct {
	At, Len, Stride, High int
	Min, Max              int64
}

// Source hands out examples a few at a time, so that they need not all be in memory. Every pass has
// the same examples. It is not for concurrent use.
type Source interface {
	// Len is the number of examples.
	Len() int
	// Begin starts a pass. If rng is nil, the examples come in their own order. Otherwise they come
	// in a random one, which follows from rng and the calls of Begin since the last with nil.
	Begin(rng *rand.Rand)
	// Read writes the next examples to x, one after the other, and their targets to y. The length
	// of x says how many. A pass must have that many left.
	Read(x, y []float32) error
}

// CacheBytes returns how many bytes a cache may keep about the examples of a source. A source says
// so by a method of this name.
func CacheBytes(s Source) int64 {
	if s, ok := s.(interface{ Room() int64 }); ok {
		return s.Room()
	}
	return 1 << 62
}

// EachChunk reads a source in its own order, and calls do with at most rows examples at a time. An
// example has width values and one target. do must not keep x and y.
func EachChunk(s Source, width, rows int, do func(x, y []float32) error) error {
	rows = min(rows, s.Len())
	x, y := make([]float32, rows*width), make([]float32, rows)
	s.Begin(nil)
	for left := s.Len(); left > 0; left -= rows {
		n := min(left, rows)
		if err := s.Read(x[:n*width], y[:n]); err != nil {
			return err
		}
		if err := do(x[:n*width], y[:n]); err != nil {
			return err
		}
	}
	return nil
}

// ChunkRows is how many examples of so many values make a chunk of at most a megabyte.
func ChunkRows(values int) int {
	rows := min(max(1<<18/max(values, 1), 1), 4096)
	if rows > 64 { // predictors work on 64 at a time
		rows -= rows % 64
	}
	return rows
}

// Cache is what a tally keeps about a node's examples from round to round. Whoever holds examples
// holds a cache beside them, and drops it when they change. The zero value is empty. It is not for
// concurrent use.
type Cache struct{ value any }

// StoreCache replaces the content of a cache.
func StoreCache(c *Cache, content any) { c.value = content }

// LoadCache returns the content of a cache, which another family may have left there.
func LoadCache(c *Cache) any { return c.value }

// Predictor writes the outputs of each example of x to out. It is safe for concurrent use.
type Predictor interface {
	Predict(x, out []float32)
}

// Handle takes a family through the public package model, without making the interface public.
type Handle struct {
	part   capability.Part
	family Family // nil for an architecture that is not compiled
}

// Wrap returns a handle.
func Wrap(part capability.Part, f Family) Handle { return Handle{part, f} }

// String names the family for people.
func (h Handle) String() string { return h.part.Name }

// Of returns the family of a compiled architecture.
func Of(h Handle) Family { return h.family }

// ForTraining is Of for a job that may ask for coarse histograms.
func ForTraining(h Handle, coarse bool) Family {
	if f, ok := h.family.(Coarsening); ok && coarse {
		return f.Coarse()
	}
	return h.family
}

// Part returns what the architecture needs and offers.
func Part(h Handle) capability.Part { return h.part }
