package canon

import (
	"bytes"
	"errors"
	"io"
	"math"
)

// windowBytes is the size of a stream's read buffer, unless Peek or Next requests more.
const windowBytes = 64 << 10

// stream holds the state of a Reader that reads from an io.Reader.
type stream struct {
	source     io.Reader
	remaining  int    // number of bytes not yet read from source
	window     []byte // backing array of Reader.buf
	retainable int    // remaining number of bytes that Bytes, String and Fixed may copy
}

// NewStream returns a Reader that reads at most `size` bytes from a stream. An error from the
// stream becomes the Reader's error. A *bytes.Buffer is read in place.
//
// The Reader's methods Bytes, String and Fixed return copies of the data. The `keep` argument
// limits the total size of those copies, in bytes. Read bulk data with the Next method, whose
// results do not count towards the limit.
func NewStream(from io.Reader, size int64, keep int) *Reader {
	r := &Reader{stream: stream{source: from, retainable: keep}}
	if size < 0 || size > math.MaxInt32 {
		r.Fail("input size of %d bytes is out of range", size)
		return r
	}
	if b, ok := from.(*bytes.Buffer); ok {
		r.buf = b.Next(int(size))
	}
	r.remaining = int(size) - len(r.buf)
	return r
}

// Left returns the number of unread bytes.
func (r *Reader) Left() int { return len(r.buf) + r.remaining }

// Peek returns the next n bytes without consuming them. It returns fewer at the end of the input,
// and nil after an error. The result is valid until the next call on the Reader.
func (r *Reader) Peek(n int) []byte {
	if n > len(r.buf) && r.remaining > 0 && r.err == nil {
		r.fill(min(n, r.Left()))
	}
	if r.err != nil {
		return nil
	}
	return r.buf[:min(n, len(r.buf))]
}

// Next reads n bytes. The result is valid until the next call on the Reader.
func (r *Reader) Next(n int) []byte {
	if n < 0 || n > r.Left() {
		r.Fail("the input is truncated")
	}
	if r.err != nil || len(r.Peek(n)) < n {
		return nil
	}
	b := r.buf[:n:n]
	r.buf = r.buf[n:]
	return b
}

// Read implements io.Reader over the rest of the input.
func (r *Reader) Read(p []byte) (n int, err error) {
	if r.err == nil && r.Left() == 0 {
		return 0, io.EOF
	}
	if len(r.buf) > 0 || r.err != nil {
		n = copy(p, r.Next(min(len(p), len(r.buf))))
	} else {
		n = r.readAtLeast(p, min(len(p), 1))
	}
	return n, r.err
}

// fill reads from the source until the buffer holds at least n bytes.
func (r *Reader) fill(n int) {
	if len(r.window) < n {
		r.window = make([]byte, min(n+windowBytes, r.Left()))
	}
	have := copy(r.window, r.buf)
	r.buf = r.window[:have+r.readAtLeast(r.window[have:], n-have)]
}

// readAtLeast reads at least minBytes from the source into p, and returns the number of bytes read.
func (r *Reader) readAtLeast(p []byte, minBytes int) int {
	got, err := io.ReadAtLeast(r.source, p[:min(len(p), r.remaining)], minBytes)
	r.remaining -= got
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		r.Fail("the input is truncated")
	} else {
		r.err = err
	}
	return got
}
