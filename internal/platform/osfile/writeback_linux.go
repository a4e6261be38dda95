package osfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// StartSync has the disk begin with what was written to f, so that a later Sync waits less. It
// promises nothing.
func StartSync(f *os.File) {
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // Sync reports failures
}
