package rpc

import (
	"sync"

	"google.golang.org/grpc/mem"
)

// bufferPool is a pool of the buffers into which gRPC reads from a connection. gRPC's own pools
// clear a buffer before each use, which costs more than the copy that follows. This one does not,
// because gRPC always overwrites the whole buffer. Each server and each connection has its own
// pool.
type bufferPool []*sizeClass

type sizeClass struct {
	size int
	free sync.Pool // of *[]byte with this capacity
}

// newBufferPool makes a pool with sizes for small messages, for frames, for read and write buffers,
// and for half a chunk and a whole one, with the few bytes around them.
func newBufferPool() bufferPool {
	var b bufferPool
	for _, size := range []int{1 << 10, 4 << 10, 16 << 10, 32 << 10, ChunkBytes/2 + 4<<10,
		ChunkBytes + 4<<10} {
		b = append(b, &sizeClass{size: size})
	}
	return b
}

// Get returns a buffer of the given length. Those that are longer than a chunk are not from the
// pool.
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

// Put gives a buffer back to the pool.
func (b bufferPool) Put(p *[]byte) {
	for _, s := range b {
		if cap(*p) == s.size {
			s.free.Put(p)
			return
		}
	}
}
