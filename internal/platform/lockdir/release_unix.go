//go:build unix

package lockdir

import (
	"os"
	"syscall"
)

// Release unlocks a file that is about to be closed. Closing alone is not enough, because a child
// process shares the lock between its fork and its exec.
func Release(f *os.File) { _ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) }
