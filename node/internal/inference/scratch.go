package inference

import (
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
)

// scratch holds reusable buffers for one prediction request. Without reuse, allocating the buffers
// for a large request would take as long as the prediction itself.
type scratch struct {
	ownedItems [][]int32  // for a recommender, the items that each row's customer already has
	lists      []itemList // for a basket recommender, the items that each row lists; may be nil
	numbers    []float64  // values decoded from binary data
	columns    []schemas.Values
	rows       schemas.RowBuffer
	read       []schemas.Row // the model's input rows, with texts replaced by vectors
	x          []float32     // the feature matrix that is passed to the model
	logits     []float32
}

var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

// floats returns a slice of n numbers with undefined contents. It is valid until free is called.
func (s *scratch) floats(n int) []float64 {
	if cap(s.numbers)-len(s.numbers) < n {
		// The buffer is full. Start a new one without copying, because the slices that earlier
		// calls returned still point to the old buffer and remain valid.
		s.numbers = make([]float64, 0, max(n, 2*cap(s.numbers)))
	}
	at := len(s.numbers)
	s.numbers = s.numbers[:at+n]
	return s.numbers[at : at+n : at+n]
}

// resize returns a slice of n elements with undefined contents. It reuses s if its capacity is
// sufficient.
func resize[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }

// free returns the scratch memory to the pool.
func (s *scratch) free() {
	s.numbers, s.read, s.lists = s.numbers[:0], nil, nil
	// Clear the columns, so that the pooled buffers do not keep the request's data in memory.
	clear(s.columns)
	scratchPool.Put(s)
}
