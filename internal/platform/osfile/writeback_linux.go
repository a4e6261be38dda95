package osfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// StartSync starts writing f's dirty pages to disk without waiting, so that a later Sync is faster.
// It does not guarantee durability.
func StartSync(f *os.File) {
	// An error is ignored here, because the later call to Sync reports any failure to write.
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
}
