package engine

import (
	"os"
	"syscall"
)

// syncData flushes the contents of f to disk. It uses fdatasync, because also syncing the
// modification time would make the file system write several more pages.
func syncData(f *os.File) error { return syscall.Fdatasync(int(f.Fd())) }
