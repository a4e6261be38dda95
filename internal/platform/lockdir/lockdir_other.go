//go:build !unix && !windows

package lockdir

import "os"

// Lock fails with ErrUnsupported: only Unix and Windows have the locks that it needs.
func Lock(string) (unlock func(), err error) { return nil, ErrUnsupported }

// LockDir succeeds, as it does wherever there are no locks.
func LockDir(string) (unlock func(), err error) { return func() {}, nil }

// Release does nothing: only on Unix does a child process share a lock.
func Release(*os.File) {}
