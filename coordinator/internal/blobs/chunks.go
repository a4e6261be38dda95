package blobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"
)

// windowBytes is the size of the buffer that each download uses to read a blob from disk.
const windowBytes = 128 << 10

// ErrOffset is returned when a download starts at an offset beyond the end of the blob.
var ErrOffset = errors.New("the offset is beyond the end of the blob")

// Send streams a blob in chunks. The first chunk carries the id and the length.
func Send(id, body []byte, send func(*choirv1.BlobChunk) error) error {
	c := newChunker(&choirv1.BlobChunk{Id: id, Total: uint64(len(body))}, rpc.ChunkBytes, send)
	return c.write(body)
}

// IsShared reports whether a blob is on the local disk and small enough for the in-memory cache,
// where concurrent downloads can share it.
func (s *Store) IsShared(id [32]byte) bool {
	file := s.Size(id)
	return file > 0 && file <= cacheBytes
}

// Serve streams a blob, starting at the given offset. `size` is the minimum chunk size in bytes. If
// the blob fits in the cache, all callers share one in-memory copy. A larger blob is read from its
// file.
func (s *Store) Serve(
	ctx context.Context, id [32]byte, offset uint64, size int, send func(*choirv1.BlobChunk) error,
) error {
	if !s.IsShared(id) {
		return s.ServeFromDisk(ctx, id, offset, size, copyingSender(send))
	}
	c := newChunker(&choirv1.BlobChunk{Id: id[:], Offset: offset}, size, send)
	body, err := s.Get(ctx, id)
	if err != nil {
		return err
	}
	if c.next.Total = uint64(len(body)); offset > c.next.Total {
		return ErrOffset
	}
	return c.write(body[offset:])
}

// sendAll is like Send but reads the blob from r.
func sendAll(id []byte, r *Reader, send func(*choirv1.BlobChunk) error) error {
	return newChunker(&choirv1.BlobChunk{Id: id}, rpc.ChunkBytes, copyingSender(send)).copy(r)
}

// copyingSender returns a wrapper that copies each chunk's data before passing the chunk to send.
// The send function can then keep the data even if the caller reuses its buffer.
func copyingSender(send func(*choirv1.BlobChunk) error) func(*choirv1.BlobChunk) error {
	return func(m *choirv1.BlobChunk) error {
		m.Data = slices.Clone(m.Data)
		return send(m)
	}
}

// chunker splits a blob into BlobChunk messages.
type chunker struct {
	next *choirv1.BlobChunk
	size int
	send func(*choirv1.BlobChunk) error

	began time.Time
	sent  int // bytes sent so far
}

func newChunker(first *choirv1.BlobChunk, size int, send func(*choirv1.BlobChunk) error) *chunker {
	return &chunker{next: first, size: size, send: send, began: time.Now()}
}

const (
	// rateSampleBytes is the number of bytes to send before estimating a connection's throughput.
	// The first bytes only fill network buffers, so they would give too high an estimate.
	rateSampleBytes = 256 << 10
	// chunkTime is the target time for sending one chunk at the estimated throughput.
	chunkTime = 20 * time.Millisecond
)

// nextSize returns the size of the next chunk. It uses larger chunks on a fast connection, to
// reduce the overhead per message.
func (c *chunker) nextSize() int {
	if c.sent < rateSampleBytes {
		return c.size
	}
	chunkTimes := max(time.Since(c.began)/chunkTime, 2)
	return max(c.size, min(c.sent/int(chunkTimes), windowBytes))
}

// write sends b in one or more chunks. gRPC reads b asynchronously, so the caller must not modify
// it.
func (c *chunker) write(b []byte) error {
	for {
		n := min(len(b), c.nextSize())
		c.sent += n
		m := c.next
		m.Data, b, c.next = b[:n], b[n:], &choirv1.BlobChunk{}
		if err := c.send(m); err != nil || len(b) == 0 {
			return err
		}
	}
}

// copy sends the contents of r in chunks, starting at the offset in c.next. It reuses one buffer,
// so the send callback must not keep a chunk's data after it returns.
func (c *chunker) copy(r *Reader) error {
	if c.next.Total = uint64(r.Size()); c.next.Offset > c.next.Total {
		return ErrOffset
	}
	room := make([]byte, min(r.Size(), int64(max(c.size, windowBytes))))
	for at := int64(c.next.Offset); ; {
		window := room[:min(r.Size()-at, int64(len(room)))]
		if n, err := r.ReadAt(window, at); n < len(window) {
			return err
		}
		at += int64(len(window))
		if err := c.write(window); err != nil || at == r.Size() {
			return err
		}
	}
}

// Receive reads a streamed blob into memory. The sender might announce a false size, so Receive
// allocates at most 64 MiB in advance and grows the buffer only as data arrives.
func Receive(recv func() (*choirv1.BlobChunk, error)) (body, id []byte, err error) {
	first, err := recv()
	if err != nil {
		return nil, nil, err
	}
	body = make([]byte, 0, min(first.Total, 64<<20))
	err = receiveRest(first, recv, func(b []byte) error {
		if len(body)+len(b) > cap(body) {
			body = slices.Grow(body, min(int(first.Total)-len(body), 3*len(body)))
		}
		body = append(body, b...)
		return nil
	})
	if err != nil {
		return nil, first.Id, err
	}
	return body, first.Id, nil
}

// receiveRest reads a blob stream whose first chunk has already been received. It passes the data
// of every chunk, including the first, to the callback `use`.
func receiveRest(
	first *choirv1.BlobChunk, recv func() (*choirv1.BlobChunk, error), use func([]byte) error,
) (err error) {
	if first.Total > MaxBytes {
		return fmt.Errorf("the blob has %d bytes; the maximum is %d", first.Total, MaxBytes)
	}
	for m, got := first, uint64(0); ; {
		if got += uint64(len(m.Data)); got > first.Total {
			return fmt.Errorf("received %d bytes; expected %d", got, first.Total)
		}
		if err := use(m.Data); err != nil || got == first.Total {
			return err
		}
		switch m, err = recv(); {
		case errors.Is(err, io.EOF):
			return fmt.Errorf("stream ended after %d of %d bytes", got, first.Total)
		case err != nil:
			return err
		case len(m.Data) == 0:
			return fmt.Errorf("empty chunk after %d of %d bytes", got, first.Total)
		}
	}
}
