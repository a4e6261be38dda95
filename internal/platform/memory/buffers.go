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
	leastSpare = 64 << 10 // bytes; the allocator is fast enough for less
	mostSpares = 32
)

// spares are buffers that nobody uses. The collector counts them as garbage, so they never raise
// the memory of the process. Like the heap, they belong to the whole process.
var spares struct {
	sync.Mutex
	all []weak.Pointer[[]byte]
}

// Buffer returns an empty slice with room for n bytes. The room may hold old contents. If a Large
// one must be made, unused memory goes back to the system first.
func Buffer(n int) []byte {
	if n >= leastSpare {
		if b := takeSpare(n); b != nil {
			return b
		}
	}
	Release(n)
	if n >= leastSpare {
		n += min(n/64, leastSpare) // the next copy may be sealed, and so a little longer
	}
	return Make[byte](n)[:0]
}

// Make is make for numbers that will all be written soon.
func Make[T byte | float32 | int64](n int) []T {
	all := make([]T, n)
	if bytes := uintptr(n) * unsafe.Sizeof(all[0]); bytes >= Large {
		mapPages(unsafe.Pointer(&all[0]), bytes)
	}
	return all
}

// takeSpare returns the smallest spare that has room for n bytes without wasting much, or nil.
func takeSpare(n int) (best []byte) {
	spares.Lock()
	defer spares.Unlock()
	at, waste := -1, n/2 // callers count what they ask for against their limits
	if n >= Large {
		waste = 2 * min(n, math.MaxInt/2) // a payload takes the place of its model
	}
	for i, p := range spares.all {
		if b := p.Value(); b != nil && cap(*b) >= n && cap(*b)-n <= waste &&
			(at < 0 || cap(*b) < cap(best)) {
			at, best = i, *b
		}
	}
	if at >= 0 {
		spares.all = slices.Delete(spares.all, at, at+1)
	}
	return best
}

// Reuse lets Buffer return the memory of b, up to its capacity. Nothing may use it afterwards.
func Reuse(b []byte) {
	if cap(b) < leastSpare {
		return
	}
	spare := weak.Make(new(b[:0]))
	spares.Lock()
	defer spares.Unlock()
	spares.all = slices.DeleteFunc(spares.all,
		func(p weak.Pointer[[]byte]) bool { return p.Value() == nil })
	if len(spares.all) < mostSpares {
		spares.all = append(spares.all, spare)
	}
}
