// Package family defines the interface between models and training rounds. A model family turns a
// node's examples into integer vectors, turns the sum of those vectors into the next model, and
// makes predictions. It is independent of the wire format, encryption and the phases of a round.
//
// In each round, a family either provides a Tally or trains by gradient descent. Package fedavg
// implements gradient descent for all families, including strategies, robust rules and DP-SGD. The
// families themselves are in model/internal/families.
package family

import (
	"math/rand/v2"

	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/encoding/sparse"
	"choir.example/internal/job/capability"
)

// Family is a model architecture that has been compiled and is ready for training and prediction.
// It is immutable and safe for concurrent use. A model's parameters are one flat slice, in which
// the parameters trained by gradient descent come first.
type Family interface {
	// Init writes the initial parameters. A given seed produces identical bits on every processor.
	Init(params []float32, seed uint64)
	// Tally returns the procedure for a training round that sums the nodes' statistics, such as
	// tree histograms. It returns nil if the round uses gradient descent instead. Rounds are
	// numbered from 1. `period` is the number of rounds in each run of a recurring job, and 0 for
	// other jobs.
	Tally(round, period uint64) Tally
	// Predictor returns a predictor that retains params and does not modify them.
	Predictor(params []float32) Predictor
}

// Growing is implemented by model families whose models grow during training. Their parameters and
// updates have space for the largest possible model, but most of that space is unused and is not
// transmitted.
type Growing interface {
	Family
	// TypicalBytes estimates the sizes of a model file during training and of an update.
	TypicalBytes() (model, update int64)
	// Refill validates the tensors of a model file, and overwrites params with them. `used` is the
	// result of the previous call with these parameters, or nil. It tells Refill which values are
	// still zero. After an error, the parameters are undefined.
	Refill(params []float32, used []int, tensors []safetensors.Tensor) ([]int, error)
}

// Incremental is implemented by predictors that can continue from an earlier model's predictions.
type Incremental interface {
	Predictor
	// WithCache returns a predictor with identical outputs, for one sequential pass over some
	// examples. It is faster if the cache's previous pass had the same batches, and a model that this
	// one extends. The cache takes four bytes per predicted output.
	WithCache(cache *Cache) Predictor
}

// Coarsening is implemented by model families that can also be trained with smaller, less detailed
// updates, such as coarse histograms for trees.
type Coarsening interface {
	// Coarse returns a version of the model family whose updates are smaller and less detailed.
	Coarse() Family
}

// The values of compression.histograms.
const (
	ExactHistograms  = "exact"
	CoarseHistograms = "coarse"
)

// Tally describes a training round that computes the next model from the unweighted sum of the
// nodes' vectors, such as the histograms of trees.
type Tally interface {
	// Len returns the length of the vector that each node sends.
	Len() int
	// Contribute computes the vector that a node sends in this round, from its examples x and
	// targets y. The result is newly allocated, and its values are within ±2^23. cache may be nil,
	// but must not have been used with other examples. The cache only saves time and never changes
	// the result.
	Contribute(params, x, y []float32, cache *Cache) ([]int32, error)
	// ContributeFrom is like Contribute but streams the examples from a Source. Unlike Contribute,
	// it accepts a cache that has been used with other examples. The cache may be nil, and never
	// grows beyond CacheBytes(from).
	ContributeFrom(params []float32, from Source, cache *Cache) ([]int32, error)
	// Advance computes the next model from the sum of the nodes' vectors, and writes it to params.
	// The result must be bit-identical on every processor. Advance must tolerate any sum, because
	// nodes may be Byzantine.
	Advance(params []float32, sum []int64)
}

// SparseTally is an optional interface of a Tally whose vector is almost all zeros on a device.
// Only devices use it, so a tally that counts customers must count all rows as one customer's.
type SparseTally interface {
	// CountInto writes the result of ContributeFrom to a vector of zeros. If `from` is nil, it writes
	// the result of Contribute for x and y.
	CountInto(vector *sparse.Builder, params, x, y []float32, from Source) error
}

// RoundInRun returns the 1-based position of a training round within its run. `began` is the number
// of the last round before the run.
func RoundInRun(round, began uint64) uint64 {
	if round > began {
		return round - began
	}
	return round
}

// Recounts reports whether a training round is the first round of a run. For some model families,
// nodes send counts instead of gradients in that round. `period` is the number of rounds per run,
// or 0 for a job that does not recur.
func Recounts(round, period uint64) bool {
	return round == 1 || period > 0 && round > 0 && (round-1)%period == 0
}

// Bounded is an optional interface of a Tally. It declares a narrower range for the elements of a
// node's vector than the general limit of ±2^23. Secure aggregation can then send each element with
// fewer bits.
type Bounded interface {
	// Bounds returns the possible range of every element in a vector that was computed from at most
	// the given number of examples (up to 2^40). Only Span.Min and Span.Max depend on that number.
	Bounds(examples int64) []Span
	// Examples returns the number of examples that a node's vector was computed from, or 0 if the
	// vector does not contain that information.
	Examples(vector []int32) int64
}

// Span describes Len evenly spaced numbers in a vector. They are at the indexes At, At+Stride, and
// so on. Each lies between Min and Max, and Min is at most 0.
//
// If the High field is not 0, each number is split across two elements. For the number at index i,
// element i holds the low 16 bits as a signed value, and element i+High holds the remaining bits.
type Span struct {
	At, Len, Stride, High int
	Min, Max              int64
}

// Source streams examples in small chunks, so that they need not all be in memory. Every pass
// yields the same examples. A Source is not safe for concurrent use.
type Source interface {
	// Len returns the number of examples.
	Len() int
	// Begin starts a pass over the examples. If rng is nil, they are read in their stored order.
	// Otherwise they are shuffled. The shuffled order depends on rng, and also on the earlier
	// shuffled passes since the last call to Begin(nil).
	Begin(rng *rand.Rand)
	// Read writes the next examples consecutively to x, and their targets to y. The length of x
	// determines the number of examples. At least that many must remain in the pass.
	Read(x, y []float32) error
}

// CacheBytes returns the maximum size in bytes of a Cache for the examples in s. The limit is
// s.Room() if s has that method. Otherwise there is effectively no limit.
func CacheBytes(s Source) int64 {
	if s, ok := s.(interface{ Room() int64 }); ok {
		return s.Room()
	}
	return 1 << 62
}

// EachChunk reads a source in its stored order and passes the examples to the callback in chunks. A
// chunk has at most `rows` examples. Each example has `width` values in x and one target in y. The
// callback must not retain x or y.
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

// ChunkRows returns how many examples fit in a chunk of at most one megabyte, given the number of
// values per example.
func ChunkRows(values int) int {
	rows := min(max(1<<18/max(values, 1), 1), 4096)
	if rows > 64 { // Round down to a multiple of 64, because predictors process 64 rows at a time.
		rows -= rows % 64
	}
	return rows
}

// Cache holds data that a Tally derives from a node's examples and reuses between rounds. The owner
// of the examples keeps a Cache with them and discards it when they change. The zero value is an
// empty cache. A Cache is not safe for concurrent use.
type Cache struct {
	value       any
	calibration *[]bool
}

// SetCalibration marks the examples that trees reserve to calibrate a prediction interval. A Source
// may append to the marks as it is read. Without marks, trees choose the examples themselves.
func SetCalibration(c *Cache, marks *[]bool) { c.calibration = marks }

// Calibration returns the marks of SetCalibration, or nil.
func Calibration(c *Cache) *[]bool { return c.calibration }

// StoreCache replaces the content of a cache.
func StoreCache(c *Cache, content any) { c.value = content }

// LoadCache returns the content of a cache. Callers must check its type, because a different model
// family may have stored it.
func LoadCache(c *Cache) any { return c.value }

// Predictor computes a model's outputs for the examples in x, and writes them to `out`. It is safe
// for concurrent use.
type Predictor interface {
	Predict(x, out []float32)
}

// Handle is an opaque reference to a Family. It lets the public package model pass a family around
// without exporting the interface.
type Handle struct {
	part   capability.Part
	family Family // nil if the architecture has not been compiled
}

// Wrap returns a handle for the model family f, with the given capabilities.
func Wrap(part capability.Part, f Family) Handle { return Handle{part, f} }

// String returns the human-readable name of the family.
func (h Handle) String() string { return h.part.Name }

// Of returns the Family that the handle refers to, or nil if the architecture has not been
// compiled.
func Of(h Handle) Family { return h.family }

// ForTraining returns the Family that the handle refers to. If `coarse` is true, it returns the
// version of the family that uses coarse histograms, if there is one.
func ForTraining(h Handle, coarse bool) Family {
	if f, ok := h.family.(Coarsening); ok && coarse {
		return f.Coarse()
	}
	return h.family
}

// Part returns the capabilities that the architecture requires and provides.
func Part(h Handle) capability.Part { return h.part }
