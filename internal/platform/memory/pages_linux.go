package memory

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// prefaultPages makes the kernel map a range of memory immediately, with huge pages if available.
// Faulting in each small page separately takes five times as long. The contents do not change, and
// older kernels ignore the request.
func prefaultPages(start unsafe.Pointer, bytes uintptr) {
	const huge = 2 << 20
	skip := -uintptr(start) % huge
	whole := unsafe.Slice((*byte)(unsafe.Add(start, skip)), (bytes-skip)/huge*huge)
	// Enable huge pages, map the range, and then disable huge pages again. The last step stops
	// later small allocations in this range from using huge pages.
	for _, advice := range []int{unix.MADV_HUGEPAGE, unix.MADV_POPULATE_WRITE, unix.MADV_NOHUGEPAGE} {
		_ = unix.Madvise(whole, advice)
	}
}
