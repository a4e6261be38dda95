// Package lockdir locks a directory, so that two processes do not write to it at the same time.
package lockdir

import "errors"

// ErrTaken is Lock's error if another process has the lock.
var ErrTaken = errors.New("another process is using it")

// ErrNone is Lock's error if the file system has no locks, such as Lustre when it was mounted
// without the option flock.
var ErrNone = errors.New("this file system has no locks; mount it with them (Lustre: option flock), or take a directory on another one")
