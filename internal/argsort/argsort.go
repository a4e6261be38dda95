// Package argsort sorts small indices by floating-point values. Tree learners use it to order the
// categories of a histogram, which dominates their search for splits.
package argsort

import (
	"cmp"
	"math"
	"slices"
)

const indexMask = 1<<16 - 1

// Sort sorts indices below 2^16 by their values, in the order of cmp.Compare, and breaks ties by
// index. `keys` is a buffer that may be nil. Sort returns it for reuse.
func Sort[I int | uint8, V float32 | float64](indices []I, values []V, keys []uint64) []uint64 {
	// Integers sort several times as fast as with a comparison function. A key is a value's bits in
	// an order-preserving form, with the index in place of the lowest ones.
	keys = keys[:0]
	for _, i := range indices {
		bits := math.Float64bits(float64(values[i]))
		bits ^= uint64(int64(bits)>>63) | 1<<63
		keys = append(keys, bits&^indexMask|uint64(i))
	}
	slices.Sort(keys)
	sorted := true
	for at, key := range keys {
		i := I(key & indexMask)
		indices[at] = i
		if at > 0 {
			last := indices[at-1]
			sorted = sorted && (values[last] < values[i] || values[last] == values[i] && last < i)
		}
	}
	if !sorted { // there are NaNs, zeros of both signs, or values that differ only in low bits
		slices.SortFunc(indices, func(a, b I) int {
			return cmp.Or(cmp.Compare(values[a], values[b]), cmp.Compare(a, b))
		})
	}
	return keys
}
