// Package textvalue packs a text, or its embedding vector, into a slice of float64 values. This is
// how a row holds a text column. Code that copies, hashes or compares rows therefore needs no
// special handling for texts.
//
// The first value of the slice identifies its content:
//
//   - The value 0 means that the text is missing.
//   - A positive value starts a list of hashed n-grams. This form occurs in rows that were written
//     before the column stored full texts.
//   - A negative integer -n means a text of n bytes. The bytes follow, packed six to a value.
//   - The value -0.5 means an embedding vector. The next value is its scale. Its int8 components
//     follow, packed six to a value.
package textvalue

import (
	"math"
	"slices"
	"unicode/utf8"
)

const (
	// MaxBytes is the maximum length of a stored text. Longer texts are truncated.
	MaxBytes = 3072
	// Values is the minimum number of float64 values that a row needs to store one text.
	Values = 1 + MaxBytes/packed
	// MaxDim is the maximum dimension of a vector.
	MaxDim = 1024

	packed    = 6 // bytes of data packed into each float64
	vectorTag = -.5
)

// Form identifies how a row represents a text, for example as raw bytes or as an embedding vector.
type Form int

// The forms that a text column's values can have; see the package comment.
const (
	Missing Form = iota
	Hashes
	Text
	Vector // an embedding vector; used only in memory and never stored
)

// FormOf returns how the text in `values` is represented.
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

// PutText overwrites values with a UTF-8 text. A text longer than MaxBytes is truncated at a
// character boundary.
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

// IsFull reports whether a stored text is long enough that it may have been truncated.
func IsFull(text string) bool { return len(text) > MaxBytes-utf8.UTFMax }

// TextOf returns the text packed in values, or "" if their form is not Text. The values must be
// valid; see IsValid.
func TextOf(values []float64) string {
	if FormOf(values) != Text {
		return ""
	}
	return string(unpack(values[1:], int(-values[0])))
}

// Rounded is a unit vector quantised to int8: a little-endian float32 scale followed by one int8
// per component. Models always read vectors in this form, so a cached vector gives the same result
// as a newly computed one.
type Rounded []byte

// RoundedLen returns the size in bytes of a Rounded with dim components.
func RoundedLen(dim int) int { return 4 + dim }

// Round normalises a vector and quantises it. The result has a norm of at most 1. A zero or
// non-finite vector becomes all zeros.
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
	// Subtracting 1 from the bits gives the next smaller float32, which ensures that the vector's
	// norm is at most 1.
	scale := math.Float32bits(float32(1/math.Sqrt(squares))) - 1
	r[0], r[1], r[2], r[3] = byte(scale), byte(scale>>8), byte(scale>>16), byte(scale>>24)
	return r
}

// PutVector packs the embedding vector r into `values`, overwriting their contents.
func PutVector(values []float64, r Rounded) {
	clear(values)
	scale := uint32(r[0]) | uint32(r[1])<<8 | uint32(r[2])<<16 | uint32(r[3])<<24
	values[0], values[1] = vectorTag, float64(math.Float32frombits(scale))
	pack(values[2:], r[4:])
}

// VectorOf unpacks the embedding vector in `values`, multiplies it by `gain`, and stores the result
// in `into`. FormOf(values) must be Vector.
func VectorOf(values []float64, into []float32, gain float32) {
	scale := float32(values[1]) * gain
	for i := 0; i < len(into); i += packed {
		word := uint64(values[2+i/packed])
		for k := range min(packed, len(into)-i) {
			into[i+k] = scale * float32(int8(word>>(8*k)))
		}
	}
}

// IsValid reports whether `values` holds a well-formed packed text or embedding vector. dim is the
// dimension of the column's vectors, or 0 if the column has none.
func IsValid(values []float64, dim int) bool {
	if FormOf(values) == Vector {
		return dim > 0 && values[1] >= 0 && values[1] <= 1 && holds(values[2:], dim)
	}
	n := -values[0]
	return n <= MaxBytes && n == math.Trunc(n) && holds(values[1:], int(n)) &&
		utf8.Valid(unpack(values[1:], int(n)))
}

// holds reports whether values consists of n packed bytes followed by zeros.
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
