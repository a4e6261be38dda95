package rpc

import (
	"sync"

	"google.golang.org/grpc/mem"
)

// bufferPool is a pool of the buffers into which gRPC reads from a connection. gRPC's own pools
// zero a buffer before each use, which costs more than the copy that follows. bufferPool skips the
// zeroing, because gRPC always overwrites the whole buffer. Each server and each client connection
// has its own pool.
type bufferPool []*sizeClass

type sizeClass struct {
	size int
	free sync.Pool // unused buffers of this size, stored as *[]byte
}

// newBufferPool returns a pool with buffers of several sizes. The sizes suit small messages, HTTP/2
// frames, a connection's read and write buffers, half chunks and full chunks (see ChunkBytes). The
// two chunk sizes include an extra 4 KiB for the rest of the message.
func newBufferPool() bufferPool {
	var b bufferPool
	for _, size := range []int{1 << 10, 4 << 10, 16 << 10, 32 << 10, ChunkBytes/2 + 4<<10,
		ChunkBytes + 4<<10} {
		b = append(b, &sizeClass{size: size})
	}
	return b
}

// Get returns a buffer of the given length. Buffers above the largest size class are allocated
// rather than pooled.
func (b bufferPool) Get(length int) *[]byte {
	for _, s := range b {
		if length > s.size {
			continue
		}
		if p, ok := s.free.Get().(*[]byte); ok {
			*p = (*p)[:length]
			return p
		}
		fresh := make([]byte, length, s.size)
		return &fresh
	}
	return mem.NopBufferPool{}.Get(length)
}

// Put returns a buffer to the pool.
func (b bufferPool) Put(p *[]byte) {
	for _, s := range b {
		if cap(*p) == s.size {
			s.free.Put(p)
			return
		}
	}
}
