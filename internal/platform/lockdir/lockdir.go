// Package lockdir locks a directory, so that two processes do not write to it at the same time.
package lockdir

import "errors"

// ErrLocked is Lock's error if another process has the lock.
var ErrLocked = errors.New("another process is using it")

// ErrUnsupported is Lock's error if the file system has no locks, such as Lustre when it was
// mounted without the option flock.
var ErrUnsupported = errors.New("this file system has no locks; mount it with them (Lustre: option flock), or take a directory on another one")
