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

// windowBytes is how much of a blob on disk each download holds.
const windowBytes = 128 << 10

// ErrOffset says that a download is to begin behind the end of its blob.
var ErrOffset = errors.New("the offset is behind the blob's end")

// Send streams a blob in chunks. The first chunk carries the id and the length.
func Send(id, body []byte, send func(*choirv1.BlobChunk) error) error {
	c := newChunker(&choirv1.BlobChunk{Id: id, Total: uint64(len(body))}, rpc.ChunkBytes, send)
	return c.write(body)
}

// IsShared reports whether a blob is on this disk, and fits into the store's memory.
func (s *Store) IsShared(id [32]byte) bool {
	file := s.Size(id)
	return file > 0 && file <= cacheBytes
}

// Serve streams a blob from an offset on, in chunks of at least a size. Callers share a blob that
// fits into the store's memory, and read a larger one from its file.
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

// sendAll is Send for a reader.
func sendAll(id []byte, r *Reader, send func(*choirv1.BlobChunk) error) error {
	return newChunker(&choirv1.BlobChunk{Id: id}, rpc.ChunkBytes, copyingSender(send)).copy(r)
}

// copyingSender gives a sender chunks that it may keep.
func copyingSender(send func(*choirv1.BlobChunk) error) func(*choirv1.BlobChunk) error {
	return func(m *choirv1.BlobChunk) error {
		m.Data = slices.Clone(m.Data)
		return send(m)
	}
}

// chunker cuts a blob into messages.
type chunker struct {
	next *choirv1.BlobChunk
	size int
	send func(*choirv1.BlobChunk) error

	began time.Time
	sent  int // bytes
}

func newChunker(first *choirv1.BlobChunk, size int, send func(*choirv1.BlobChunk) error) *chunker {
	return &chunker{next: first, size: size, send: send, began: time.Now()}
}

const (
	// rateSampleBytes is how many bytes show a line's pace. Buffers on the way take the first at once.
	rateSampleBytes = 256 << 10
	// chunkTime is what a larger chunk may take at that pace.
	chunkTime = 20 * time.Millisecond
)

// nextSize lets chunks grow on a fast line, where each message costs more than its bytes.
func (c *chunker) nextSize() int {
	if c.sent < rateSampleBytes {
		return c.size
	}
	chunkTimes := max(time.Since(c.began)/chunkTime, 2)
	return max(c.size, min(c.sent/int(chunkTimes), windowBytes))
}

// write sends at least one chunk. gRPC reads b later, so it must not change.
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

// copy sends r from the first chunk's offset on. A chunk's data are valid until its send returns.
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

// Receive reads a blob stream to its end. It does not trust the announced size: beyond a first
// allocation, memory grows only with received data.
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

// receiveRest hands the bytes of a blob stream to use, from its first chunk to its end.
func receiveRest(
	first *choirv1.BlobChunk, recv func() (*choirv1.BlobChunk, error), use func([]byte) error,
) (err error) {
	if first.Total > MaxBytes {
		return fmt.Errorf("blob of %d bytes, at most %d are allowed", first.Total, MaxBytes)
	}
	for m, got := first, uint64(0); ; {
		if got += uint64(len(m.Data)); got > first.Total {
			return fmt.Errorf("%d bytes instead of %d", got, first.Total)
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
