// Package lockdir locks a directory, so that two processes do not write to it at the same time.
package lockdir

import "errors"

// ErrLocked is returned by Lock if another process holds the lock.
var ErrLocked = errors.New("another process is using the directory")

// ErrUnsupported is returned by Lock if the file system does not support locks, such as Lustre
// mounted without the flock option.
var ErrUnsupported = errors.New("this file system does not support locks; mount it with locking " +
	"enabled (the flock option on Lustre), or use a directory on another file system")
