//go:build !unix && !windows

package lockdir

import "os"

// Lock always returns ErrUnsupported, because locking is implemented only for Unix and Windows.
func Lock(string) (unlock func(), err error) { return nil, ErrUnsupported }

// LockDir succeeds without locking anything, because this platform does not support locks.
func LockDir(string) (unlock func(), err error) { return func() {}, nil }

// Release does nothing on this platform. It is needed only on Unix, where a child process can keep
// a closed file locked.
func Release(*os.File) {}
