package engine

import (
	"syscall"

	"go.etcd.io/bbolt"
)

// releaseMapping advises the kernel to drop the file's pages from the process's resident memory, so
// that scanning a large store does not look like a memory leak. The pages stay in the page cache.
// The call is safe because bbolt does not remap the file while btx is open.
func releaseMapping(btx *bbolt.Tx) {
	_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, btx.DB().Info().Data, uintptr(btx.Size()),
		syscall.MADV_DONTNEED)
}
