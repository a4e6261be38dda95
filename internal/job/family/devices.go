package family

import "fmt"

// DeviceBound is the public limit on one device's vector in a Tally. Its functions take the
// vector's non-zero values and their increasing indexes.
type DeviceBound struct {
	Examples int // a device counts only this many of its newest examples; 0 means all
	Values   int // the maximum number of non-zero values
	// Clip, if not nil, reduces the values of a SparseTally, so that they pass Check.
	Clip func(indexes, values []int32)
	// Check returns an error if a vector is beyond the limit.
	Check func(indexes, values []int32) error
}

// BoundOf returns the limit for devices that may count the given number of examples. A tally can
// define its own. Otherwise it must implement Bounded.
func BoundOf(t Tally, examples int) *DeviceBound {
	if own, ok := t.(interface{ DeviceBound(int) *DeviceBound }); ok {
		return own.DeviceBound(examples)
	}
	b := t.(Bounded)
	check := func(indexes, values []int32) error {
		vector := make([]int32, t.Len())
		for i, at := range indexes {
			vector[at] = values[i]
		}
		for _, span := range b.Bounds(int64(examples)) {
			if !span.holds(vector) {
				return fmt.Errorf("a sum exceeds the bound for one device with %d examples", examples)
			}
		}
		return nil
	}
	return &DeviceBound{Examples: examples, Values: t.Len(), Check: check}
}

// holds reports whether the span's numbers in a vector are within its range.
func (s Span) holds(vector []int32) bool {
	for i := range s.Len {
		at := s.At + i*s.Stride
		n := int64(vector[at])
		if s.High != 0 {
			n += int64(vector[at+s.High]) << 16
		}
		if n < s.Min || n > s.Max {
			return false
		}
	}
	return true
}
