// Package textvalue lays a kept text, or its vector, into the float64s that a row has for its
// column. So code that copies, hashes or compares rows needs to know nothing of texts.
//
// The first value tells the form. It is 0 for a missing text, and an id for hashed n-grams, which a
// column has from the time before it kept texts. A text of n bytes has -n, and then six bytes in
// each value. A vector has -0.5, its scale, and then its numbers as int8, six in each value.
package textvalue

import (
	"math"
	"slices"
	"unicode/utf8"
)

const (
	// MaxBytes is the length of the longest text that is kept whole.
	MaxBytes = 3072
	// Values is the least number of values in a column that keeps texts.
	Values = 1 + MaxBytes/packed
	// MaxDim is the length of the longest vector.
	MaxDim = 1024

	packed    = 6 // bytes in a value
	vectorTag = -.5
)

// Form says what a column's values hold.
type Form int

// The forms of values.
const (
	Missing Form = iota
	Hashes
	Text
	Vector // only in memory: a table stores no such row
)

// FormOf returns the form of a column's values.
func FormOf(values []float64) Form {
	switch first := values[0]; {
	case first == vectorTag:
		return Vector
	case first < 0:
		return Text
	case first > 0:
		return Hashes
	}
	return Missing
}

// PutText replaces the values by a text in UTF-8. A long text loses its end.
func PutText(values []float64, text string) {
	if n := MaxBytes; len(text) > n {
		for n > 0 && !utf8.RuneStart(text[n]) {
			n--
		}
		text = text[:n]
	}
	clear(values)
	values[0] = float64(-len(text))
	pack(values[1:], []byte(text))
}

// IsFull reports whether a kept text is so long that it may have lost its end.
func IsFull(text string) bool { return len(text) > MaxBytes-utf8.UTFMax }

// TextOf returns the text in valid values, or "" if they have another form.
func TextOf(values []float64) string {
	if FormOf(values) != Text {
		return ""
	}
	return string(unpack(values[1:], int(-values[0])))
}

// Rounded is a vector of unit length: its scale as a float32, little-endian, and an int8 for each
// number. Models read every vector in this form, so a stored one equals a fresh one.
type Rounded []byte

// RoundedLen is the length of a Rounded with dim numbers.
func RoundedLen(dim int) int { return 4 + dim }

// Round returns the direction of a vector. Its length is at most 1. A vector that has no direction
// becomes zeros.
func Round(vector []float32) Rounded {
	r, top, squares := make(Rounded, RoundedLen(len(vector))), 0., 0.
	for _, x := range vector {
		top = max(top, math.Abs(float64(x)))
	}
	if !(top > 0) || math.IsInf(top, 0) {
		return r
	}
	for i, x := range vector {
		q := math.RoundToEven(float64(x) / top * 127)
		r[4+i], squares = byte(int8(q)), squares+q*q
	}
	scale := math.Float32bits(float32(1/math.Sqrt(squares))) - 1 // rounded down
	r[0], r[1], r[2], r[3] = byte(scale), byte(scale>>8), byte(scale>>16), byte(scale>>24)
	return r
}

// PutVector replaces the values by a vector.
func PutVector(values []float64, r Rounded) {
	clear(values)
	scale := uint32(r[0]) | uint32(r[1])<<8 | uint32(r[2])<<16 | uint32(r[3])<<24
	values[0], values[1] = vectorTag, float64(math.Float32frombits(scale))
	pack(values[2:], r[4:])
}

// VectorOf writes the vector in values of that form to into, times a gain.
func VectorOf(values []float64, into []float32, gain float32) {
	scale := float32(values[1]) * gain
	for i := 0; i < len(into); i += packed {
		word := uint64(values[2+i/packed])
		for k := range min(packed, len(into)-i) {
			into[i+k] = scale * float32(int8(word>>(8*k)))
		}
	}
}

// IsValid reports whether values of the form Text or Vector are as this package writes them. dim is
// the length of the column's vectors, or 0 if it has none.
func IsValid(values []float64, dim int) bool {
	if FormOf(values) == Vector {
		return dim > 0 && values[1] >= 0 && values[1] <= 1 && holds(values[2:], dim)
	}
	n := -values[0]
	return n <= MaxBytes && n == math.Trunc(n) && holds(values[1:], int(n)) &&
		utf8.Valid(unpack(values[1:], int(n)))
}

// holds reports whether the values are n packed bytes, and then zeros.
func holds(values []float64, n int) bool {
	return !slices.ContainsFunc(values, func(x float64) bool {
		limit := float64(uint64(1) << (8 * min(max(n, 0), packed)))
		n -= packed
		return math.Signbit(x) || !(x < limit) || x != math.Trunc(x)
	})
}

func pack(values []float64, b []byte) {
	for i := 0; i < len(b); i += packed {
		var word uint64
		for k, c := range b[i:min(i+packed, len(b))] {
			word |= uint64(c) << (8 * k)
		}
		values[i/packed] = float64(word)
	}
}

func unpack(values []float64, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(uint64(values[i/packed]) >> (8 * (i % packed)))
	}
	return b
}
