package memory

import (
	"math"
	"slices"
	"sync"
	"unsafe"
	"weak"
)

// A round makes several copies of its model, one after the other. Fresh memory for each costs more
// than the copy: it is cleared, the system maps it page by page, and it brings on a collection.

const (
	minPooledBytes = 64 << 10 // bytes; the allocator is fast enough for less
	maxPooled      = 32
)

// pool are buffers that nobody uses. The collector counts them as garbage, so they never raise
// the memory of the process. Like the heap, they belong to the whole process.
var pool struct {
	sync.Mutex
	all []weak.Pointer[[]byte]
}

// Buffer returns an empty slice with room for n bytes. The room may hold old contents. If a large
// one must be made, unused memory goes back to the system first.
func Buffer(n int) []byte {
	if n >= minPooledBytes {
		if b := takePooled(n); b != nil {
			return b
		}
	}
	Release(n)
	if n >= minPooledBytes {
		n += min(n/64, minPooledBytes) // the next copy may be sealed, and so a little longer
	}
	return Make[byte](n)[:0]
}

// Make is make for numbers that will all be written soon.
func Make[T byte | float32 | int64](n int) []T {
	all := make([]T, n)
	if bytes := uintptr(n) * unsafe.Sizeof(all[0]); bytes >= LargeBytes {
		prefaultPages(unsafe.Pointer(&all[0]), bytes)
	}
	return all
}

// takePooled returns the smallest spare that has room for n bytes without wasting much, or nil.
func takePooled(n int) (best []byte) {
	pool.Lock()
	defer pool.Unlock()
	at, waste := -1, n/2 // callers count what they ask for against their limits
	if n >= LargeBytes {
		waste = 2 * min(n, math.MaxInt/2) // a payload takes the place of its model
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

// Reuse lets Buffer return the memory of b, up to its capacity. Nothing may use it afterwards.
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
