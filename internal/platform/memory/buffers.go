package memory

import (
	"math"
	"slices"
	"sync"
	"unsafe"
	"weak"
)

// Large buffers are pooled because a round makes several copies of its model, one after another.
// Allocating fresh memory for a copy takes longer than the copying: the memory must be zeroed, and
// it causes page faults and a garbage collection.

const (
	minPooledBytes = 64 << 10 // smaller buffers are cheap to allocate and are not pooled
	maxPooled      = 32
)

// pool holds weak pointers to unused buffers. The garbage collector can free them at any time, so
// the pool never increases the memory use of the process. The whole process shares one pool.
var pool struct {
	sync.Mutex
	all []weak.Pointer[[]byte]
}

// Buffer returns an empty slice with a capacity of at least n bytes. Its memory may contain old
// data. Before allocating a new large buffer, Buffer returns unused memory to the operating system.
func Buffer(n int) []byte {
	if n >= minPooledBytes {
		if b := takePooled(n); b != nil {
			return b
		}
	}
	Release(n)
	if n >= minPooledBytes {
		// Allocate a little extra, so that the buffer can later be reused for an encrypted copy of
		// the data, which is slightly larger.
		n += min(n/64, minPooledBytes)
	}
	return Make[byte](n)[:0]
}

// Make is like make([]T, n), but prefaults the pages of a large slice. Use it when every element
// will be written soon.
func Make[T byte | float32 | int64](n int) []T {
	all := make([]T, n)
	if bytes := uintptr(n) * unsafe.Sizeof(all[0]); bytes >= LargeBytes {
		prefaultPages(unsafe.Pointer(&all[0]), bytes)
	}
	return all
}

// takePooled removes and returns the smallest pooled buffer that can hold n bytes without wasting
// much memory. It returns nil if there is none.
func takePooled(n int) (best []byte) {
	pool.Lock()
	defer pool.Unlock()
	// `waste` is the number of bytes by which a buffer's capacity may exceed n. A limit is needed
	// because callers count only the n requested bytes against their memory limits.
	at, waste := -1, n/2
	if n >= LargeBytes {
		// For a large request, accept a buffer of up to 3n bytes. An update's payload can then
		// reuse the larger buffer that held the model.
		waste = 2 * min(n, math.MaxInt/2)
	}
	for i, p := range pool.all {
		if b := p.Value(); b != nil && cap(*b) >= n && cap(*b)-n <= waste &&
			(at < 0 || cap(*b) < cap(best)) {
			at, best = i, *b
		}
	}
	if at >= 0 {
		pool.all = slices.Delete(pool.all, at, at+1)
	}
	return best
}

// Reuse adds the memory of b, up to its capacity, to the pool that Buffer draws from. b must not be
// used afterwards.
func Reuse(b []byte) {
	if cap(b) < minPooledBytes {
		return
	}
	spare := weak.Make(new(b[:0]))
	pool.Lock()
	defer pool.Unlock()
	pool.all = slices.DeleteFunc(pool.all,
		func(p weak.Pointer[[]byte]) bool { return p.Value() == nil })
	if len(pool.all) < maxPooled {
		pool.all = append(pool.all, spare)
	}
}
