package engine

import (
	"syscall"

	"go.etcd.io/bbolt"
)

// releaseMapping takes the file's pages out of the process's resident memory, so that a pass over a
// large store does not look like a leak. The kernel's cache keeps them. It is only a hint.
// bbolt keeps the mapping in place during a bbolt transaction.
func releaseMapping(btx *bbolt.Tx) {
	_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, btx.DB().Info().Data, uintptr(btx.Size()),
		syscall.MADV_DONTNEED)
}
