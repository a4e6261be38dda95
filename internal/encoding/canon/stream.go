package canon

import (
	"bytes"
	"errors"
	"io"
	"math"
)

// windowBytes is how much of a stream is in memory, unless Peek or Next ask for more.
const windowBytes = 64 << 10

// stream is the input of a Reader beyond its buffer.
type stream struct {
	source     io.Reader
	remaining  int    // bytes that from has not given yet
	window     []byte // holds the Reader's buffer
	retainable int    // bytes that Fixed may still return
}

// NewStream reads size bytes, and never more, from a source whose errors become the Reader's. The
// results of Bytes, String and Fixed are copies, of at most keep bytes in all. Bulk is read with
// Next. A *bytes.Buffer is read in place.
func NewStream(from io.Reader, size int64, keep int) *Reader {
	r := &Reader{stream: stream{source: from, retainable: keep}}
	if size < 0 || size > math.MaxInt32 {
		r.Fail("%d bytes are too many", size)
		return r
	}
	if b, ok := from.(*bytes.Buffer); ok {
		r.buf = b.Next(int(size))
	}
	r.remaining = int(size) - len(r.buf)
	return r
}

// Left is the number of bytes that are not read yet.
func (r *Reader) Left() int { return len(r.buf) + r.remaining }

// Peek returns the next n bytes without reading them, or fewer at the end and after an error. The
// result is valid until the next call of the Reader.
func (r *Reader) Peek(n int) []byte {
	if n > len(r.buf) && r.remaining > 0 && r.err == nil {
		r.fill(min(n, r.Left()))
	}
	if r.err != nil {
		return nil
	}
	return r.buf[:min(n, len(r.buf))]
}

// Next reads n bytes. The result is valid until the next call of the Reader.
func (r *Reader) Next(n int) []byte {
	if n < 0 || n > r.Left() {
		r.Fail("truncated")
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

// fill makes the buffer at least n bytes long.
func (r *Reader) fill(n int) {
	if len(r.window) < n {
		r.window = make([]byte, min(n+windowBytes, r.Left()))
	}
	have := copy(r.window, r.buf)
	r.buf = r.window[:have+r.readAtLeast(r.window[have:], n-have)]
}

// readAtLeast reads at least minBytes from the source into p, and returns their number.
func (r *Reader) readAtLeast(p []byte, minBytes int) int {
	got, err := io.ReadAtLeast(r.source, p[:min(len(p), r.remaining)], minBytes)
	r.remaining -= got
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		r.Fail("truncated")
	} else {
		r.err = err
	}
	return got
}
