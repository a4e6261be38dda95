package memory

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// prefaultPages has the system map unused memory at once, in huge pages if it has them. A fault for
// each small page takes five times as long. It changes no contents, and older kernels ignore it.
func prefaultPages(start unsafe.Pointer, bytes uintptr) {
	const huge = 2 << 20
	skip := -uintptr(start) % huge
	whole := unsafe.Slice((*byte)(unsafe.Add(start, skip)), (bytes-skip)/huge*huge)
	// The last advice keeps later, small allocations there from taking huge pages.
	for _, advice := range []int{unix.MADV_HUGEPAGE, unix.MADV_POPULATE_WRITE, unix.MADV_NOHUGEPAGE} {
		_ = unix.Madvise(whole, advice)
	}
}
