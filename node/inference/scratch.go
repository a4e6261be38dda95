package inference

import (
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
)

// scratch is reusable memory for a prediction. For large requests, allocating it would take as long
// as predicting.
type scratch struct {
	ownedItems [][]int32 // for a recommender, all items of each row's owner
	numbers    []float64 // from binary data
	columns    []schemas.Values
	rows       schemas.RowBuffer
	read       []schemas.Row // the rows as the model reads them, with vectors for texts
	x          []float32     // features
	logits     []float32
}

var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

// floats returns n numbers of undefined value, valid until free.
func (s *scratch) floats(n int) []float64 {
	if cap(s.numbers)-len(s.numbers) < n {
		s.numbers = make([]float64, 0, max(n, 2*cap(s.numbers))) // slices returned before stay valid
	}
	at := len(s.numbers)
	s.numbers = s.numbers[:at+n]
	return s.numbers[at : at+n : at+n]
}

// resize returns a slice of n elements of undefined value, in the same memory if it is large
// enough.
func resize[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }

// free returns the scratch memory to the pool.
func (s *scratch) free() {
	s.numbers, s.read = s.numbers[:0], nil
	clear(s.columns) // they refer to the request
	scratchPool.Put(s)
}
