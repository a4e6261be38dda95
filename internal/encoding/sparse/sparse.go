// Package sparse builds long integer vectors in memory proportional to their non-zero elements. A
// device uses it to count a few item pairs in a table of millions.
package sparse

import (
	"maps"
	"slices"
)

// Support places a list of values in a longer vector whose other elements are zero. It is
// immutable.
type Support struct {
	Len     int     // length of the whole vector
	Indexes []int32 // position of each value, in increasing order
}

// Builder is a vector under construction. It lets the same code fill a dense or a sparse vector.
type Builder struct {
	length int
	dense  []int32
	set    map[int32]int32 // nil if the vector is dense
}

// New returns a vector of zeros that stores only the elements that are set.
func New(length int) *Builder { return &Builder{length: length, set: map[int32]int32{}} }

// Dense returns a Builder that reads and writes v.
func Dense(v []int32) *Builder { return &Builder{length: len(v), dense: v} }

// At returns element i.
func (b *Builder) At(i int) int32 {
	if b.set != nil {
		return b.set[int32(i)]
	}
	return b.dense[i]
}

// Set replaces element i.
func (b *Builder) Set(i int, x int32) {
	if b.set != nil {
		b.set[int32(i)] = x
	} else {
		b.dense[i] = x
	}
}

// Add adds x to element i, saturating at limit.
func (b *Builder) Add(i int, x, limit int32) { b.Set(i, min(b.At(i)+x, limit)) }

// Values returns the elements that were set in a Builder from New, and their positions.
func (b *Builder) Values() ([]int32, *Support) {
	indexes := slices.AppendSeq(make([]int32, 0, len(b.set)), maps.Keys(b.set))
	slices.Sort(indexes)
	values := make([]int32, len(indexes))
	for k, i := range indexes {
		values[k] = b.set[i]
	}
	return values, &Support{b.length, indexes}
}
