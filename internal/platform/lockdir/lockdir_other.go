//go:build !unix && !windows

package lockdir

import "os"

// Lock fails with ErrNone: only Unix and Windows have the locks that it needs.
func Lock(string) (unlock func(), err error) { return nil, ErrNone }

// Itself succeeds, as it does wherever there are no locks.
func Itself(string) (unlock func(), err error) { return func() {}, nil }

// Release does nothing: only on Unix does a child process share a lock.
func Release(*os.File) {}
