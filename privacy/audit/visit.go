package audit

import (
	"bytes"

	"choir.example/internal/encoding/canon"
)

// visitor receives each field of a value in encoding order. This lets a single visit method per
// type implement both encoding and decoding.
type visitor interface {
	str(*string)
	bytes(*[]byte)
	digest(*[32]byte)
	uint(*uint64)
	uint32(*uint32)
	uint8(*uint8)
	int(*int64)
	bool(*bool)
	// `length` encodes or decodes the length of a list. When encoding, it writes n and returns n.
	// When decoding, it returns the length that it read.
	length(n int) int
	// failed reports whether decoding has failed. After a failure, all fields decode as empty.
	failed() bool
	// `more` reports whether an optional field follows at the end of a value. When encoding, it
	// returns its argument, which says whether the field is set. When decoding, it reports whether
	// any bytes remain.
	more(has bool) bool
	// fail makes decoding fail with the given reason. It is used to reject a non-canonical
	// encoding. When encoding, it does nothing.
	fail(why string)
}

// list encodes or decodes a slice, calling the callback for each element. When decoding, it appends
// one element at a time and stops at the first error, so that a corrupt length cannot cause a large
// allocation.
func list[T any](v visitor, s *[]T, each func(*T)) {
	n := v.length(len(*s))
	for i := 0; i < n && !v.failed(); i++ {
		if i == len(*s) {
			var zero T
			*s = append(*s, zero)
		}
		each(&(*s)[i])
	}
}

// trailing encodes or decodes an optional slice at the end of a value. Older encodings of the value
// end before this slice. An empty slice is not encoded.
func trailing[T any](v visitor, s *[]T, each func(*T)) {
	if !v.more(len(*s) > 0) {
		return
	}
	list(v, s, each)
	if len(*s) == 0 {
		v.fail("an optional list is empty; the field must be non-empty or omitted")
	}
}

// trailingDigest encodes or decodes an optional digest at the end of a value. A zero digest is not
// encoded.
func trailingDigest(v visitor, p *[32]byte) {
	if !v.more(*p != [32]byte{}) {
		return
	}
	v.digest(p)
	if *p == [32]byte{} {
		v.fail("an optional digest is zero; the field must be non-zero or omitted")
	}
}

// visitAttempt encodes or decodes the three fields that identify an attempt at a round.
func visitAttempt(v visitor, job *string, round *uint64, attempt *uint32) {
	v.str(job)
	v.uint(round)
	v.uint32(attempt)
}

type writer struct{ w *canon.Writer }

func (x *writer) str(p *string)      { x.w.String(*p) }
func (x *writer) bytes(p *[]byte)    { x.w.Bytes(*p) }
func (x *writer) digest(p *[32]byte) { x.w.Fixed(p[:]) }
func (x *writer) uint(p *uint64)     { x.w.Uint(*p) }
func (x *writer) uint32(p *uint32)   { x.w.Uint(uint64(*p)) }
func (x *writer) uint8(p *uint8)     { x.w.Uint(uint64(*p)) }
func (x *writer) int(p *int64)       { x.w.Int(*p) }
func (x *writer) bool(p *bool)       { x.w.Bool(*p) }
func (x *writer) length(n int) int   { x.w.Uint(uint64(n)); return n }
func (x *writer) failed() bool       { return false }
func (x *writer) more(has bool) bool { return has }
func (x *writer) fail(string)        {}

type reader struct{ r *canon.Reader }

func (x *reader) str(p *string)      { *p = x.r.String() }
func (x *reader) bytes(p *[]byte)    { *p = bytes.Clone(x.r.Bytes()) }
func (x *reader) digest(p *[32]byte) { copy(p[:], x.r.Fixed(32)) }
func (x *reader) uint(p *uint64)     { *p = x.r.Uint() }
func (x *reader) uint32(p *uint32)   { *p = uint32(x.bounded(1<<32 - 1)) }
func (x *reader) uint8(p *uint8)     { *p = uint8(x.bounded(1<<8 - 1)) }
func (x *reader) int(p *int64)       { *p = x.r.Int() }
func (x *reader) bool(p *bool)       { *p = x.r.Bool() }
func (x *reader) length(int) int     { return x.r.Len(1) }
func (x *reader) failed() bool       { return x.r.Err() != nil }
func (x *reader) more(bool) bool     { return x.r.More() }
func (x *reader) fail(why string)    { x.r.Fail("%s", why) }

func (x *reader) bounded(top uint64) uint64 {
	v := x.r.Uint()
	if v > top {
		x.r.Fail("the value %d exceeds the maximum of %d", v, top)
	}
	return v
}
