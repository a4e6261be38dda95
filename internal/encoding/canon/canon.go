// Package canon is the binary encoding of everything in choir that is hashed or signed: updates,
// envelopes, records, heads. Each value has exactly one encoding, and the Reader refuses every
// other byte string. So whoever flips a bit gets another value or an error, but never the same
// value in other bytes, under another hash.
//
// Integers are unsigned varints of minimal length (signed ones are zigzag-coded first); strings and
// byte slices have their length in front. A Writer cannot fail. A Reader keeps its first error, so
// a caller reads all values without a check and then asks once, in Close, which also refuses bytes
// that are left over.
//
// Integers are minimal unsigned varints (signed ones zigzag first), strings and byte slices are
// length-prefixed. A Writer cannot fail; a Reader remembers its first error, so that callers read
// straight through and ask once, in Close, which also refuses trailing bytes.
package canon

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrEncoding is the error for malformed input; all errors of a Reader wrap it.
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

// Reader takes canonical values from the front of a byte slice or a stream.
type Reader struct {
	buf []byte
	err error
	stream
}

// NewReader reads from b, which must not change while the results of Bytes and Fixed are in use:
// they are parts of it.
func NewReader(b []byte) *Reader { return &Reader{buf: b} }

// Err is the first error, or nil.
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
		r.Fail("bad or truncated integer")
		return 0
	case n > 1 && r.buf[n-1] == 0:
		r.Fail("integer is not minimal")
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

// Len reads how many things follow, each of at least size bytes. It refuses a count that cannot fit
// in the rest of the input, so a hostile one does not make the caller allocate much memory.
func (r *Reader) Len(size int) int {
	n := r.Uint()
	if r.err == nil && n > uint64(r.Left()/max(size, 1)) {
		r.Fail("count %d is more than the input holds", n)
	}
	if r.err != nil {
		return 0
	}
	return int(n)
}

// Bytes reads a byte slice with its length in front. The result is a part of the input, not a copy.
func (r *Reader) Bytes() []byte { return r.Fixed(r.Len(1)) }

// String reads a string with its length in front.
func (r *Reader) String() string { return string(r.Bytes()) }

// Fixed reads n bytes. The result is a part of the input, not a copy.
func (r *Reader) Fixed(n int) []byte {
	if r.source == nil {
		return r.Next(n)
	}
	if r.retainable -= n; r.retainable < 0 && n <= r.Left() {
		r.Fail("a value of %d bytes is too long", n)
	}
	return bytes.Clone(r.Next(n))
}

// More reports whether there are bytes left to read and no error so far.
func (r *Reader) More() bool { return r.err == nil && r.Left() > 0 }

// Close returns the first error, or one that says that bytes are left over.
func (r *Reader) Close() error {
	if r.err == nil && r.Left() > 0 {
		r.Fail("%d bytes left over", r.Left())
	}
	return r.err
}
