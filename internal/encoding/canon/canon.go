// Package canon implements the canonical binary encoding of everything that choir hashes or signs,
// such as updates, envelopes, audit records and log heads. Each value has exactly one encoding, and
// [Reader] rejects all others. Changing a bit therefore yields either a different value or an
// error, but never the same value with a different hash.
//
// Integers are unsigned varints of minimal length, and signed integers are zigzag-coded first.
// Strings and byte slices are length-prefixed. A [Writer] cannot fail. A Reader records its first
// error, so a caller can read all values and check for an error once, with Close. Close also
// rejects trailing bytes.
package canon

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrEncoding indicates malformed input. All decoding errors of a Reader wrap it.
var ErrEncoding = errors.New("not a canonical encoding")

// Writer appends canonical values to Buf. The zero Writer is ready to use.
type Writer struct{ Buf []byte }

// Uint appends an unsigned integer as a minimal varint.
func (w *Writer) Uint(v uint64) { w.Buf = binary.AppendUvarint(w.Buf, v) }

// Int appends a signed integer, zigzag-coded.
func (w *Writer) Int(v int64) { w.Uint(uint64(v)<<1 ^ uint64(v>>63)) }

// Bool appends one byte, 0 or 1.
func (w *Writer) Bool(v bool) {
	if v {
		w.Uint(1)
	} else {
		w.Uint(0)
	}
}

// Bytes appends a length and the bytes.
func (w *Writer) Bytes(b []byte) {
	w.Uint(uint64(len(b)))
	w.Buf = append(w.Buf, b...)
}

// String appends a length and the string's bytes.
func (w *Writer) String(s string) {
	w.Uint(uint64(len(s)))
	w.Buf = append(w.Buf, s...)
}

// Fixed appends bytes without their length, which the reader must know.
func (w *Writer) Fixed(b []byte) { w.Buf = append(w.Buf, b...) }

// Reader reads canonical values from a byte slice or a stream.
type Reader struct {
	buf []byte
	err error
	stream
}

// NewReader returns a Reader that reads from b. The results of Bytes and Fixed alias b, so b must
// not change while they are in use.
func NewReader(b []byte) *Reader { return &Reader{buf: b} }

// Err returns the first error, or nil if there was none.
func (r *Reader) Err() error { return r.err }

// Fail sets the Reader's error, unless it has one already. Callers use it for values that are out
// of range.
func (r *Reader) Fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s", ErrEncoding, fmt.Sprintf(format, args...))
	}
}

// Uint reads a minimal varint.
func (r *Reader) Uint() uint64 {
	r.Peek(binary.MaxVarintLen64)
	if r.err != nil {
		return 0
	}
	v, n := binary.Uvarint(r.buf)
	switch {
	case n <= 0:
		r.Fail("invalid or truncated integer")
		return 0
	case n > 1 && r.buf[n-1] == 0:
		r.Fail("integer is not minimally encoded")
		return 0
	}
	r.buf = r.buf[n:]
	return v
}

// Int reads a zigzag-coded integer.
func (r *Reader) Int() int64 {
	v := r.Uint()
	return int64(v>>1) ^ -int64(v&1)
}

// Bool reads 0 or 1.
func (r *Reader) Bool() bool {
	switch r.Uint() {
	case 0:
		return false
	case 1:
		return true
	}
	r.Fail("boolean is neither 0 nor 1")
	return false
}

// Len reads the number of elements in a list whose elements take at least size bytes each. It
// rejects a count that cannot fit in the remaining input, so that malicious input cannot cause a
// large allocation.
func (r *Reader) Len(size int) int {
	n := r.Uint()
	if r.err == nil && n > uint64(r.Left()/max(size, 1)) {
		r.Fail("count %d is too large for the remaining input", n)
	}
	if r.err != nil {
		return 0
	}
	return int(n)
}

// Bytes reads a length-prefixed byte slice. The result aliases the input, unless the Reader is from
// NewStream.
func (r *Reader) Bytes() []byte { return r.Fixed(r.Len(1)) }

// String reads a length-prefixed string.
func (r *Reader) String() string { return string(r.Bytes()) }

// Fixed reads n bytes. The result aliases the input, unless the Reader is from NewStream.
func (r *Reader) Fixed(n int) []byte {
	if r.source == nil {
		return r.Next(n)
	}
	if r.retainable -= n; r.retainable < 0 && n <= r.Left() {
		r.Fail("a value of %d bytes exceeds the reader's memory limit", n)
	}
	return bytes.Clone(r.Next(n))
}

// More reports whether there are bytes left to read and no error so far.
func (r *Reader) More() bool { return r.err == nil && r.Left() > 0 }

// Close returns the first error. If there was none, it returns an error if unread bytes remain.
func (r *Reader) Close() error {
	if r.err == nil && r.Left() > 0 {
		r.Fail("%d unexpected trailing bytes", r.Left())
	}
	return r.err
}
