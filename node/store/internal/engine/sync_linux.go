package engine

import (
	"os"
	"syscall"
)

// syncData makes the bytes of a file durable. It leaves out the time of the transaction, for which
// the file system would write several pages more.
func syncData(f *os.File) error { return syscall.Fdatasync(int(f.Fd())) }
