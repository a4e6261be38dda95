//go:build !windows

package lockdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/gofrs/flock"
)

// Lock takes an exclusive lock on the file at path, creating the file if necessary. The lock is
// held until unlock is called or the process exits, and the file is not removed afterwards. Lock
// does not wait: it returns ErrLocked if another process holds the lock, and ErrUnsupported if the
// file system does not support locks.
func Lock(path string) (unlock func(), err error) {
	// NFS grants an exclusive lock only on a file that is open for writing.
	unlock, err = tryLock(path, os.O_RDWR|os.O_CREATE)
	if err != nil && !errors.Is(err, ErrLocked) {
		return nil, lockError(path, err)
	}
	return unlock, err
}

// LockDir is like [Lock] but locks the directory itself, without a lock file. If the file system
// does not support locks, LockDir takes no lock and returns no error.
func LockDir(dir string) (unlock func(), err error) {
	unlock, err = tryLock(dir, os.O_RDONLY)
	failed, ok := errors.AsType[*fs.PathError](err)
	if err == nil || errors.Is(err, ErrLocked) || ok && failed.Op == "open" {
		return unlock, err
	}
	return func() {}, nil
}

func tryLock(path string, flag int) (unlock func(), err error) {
	lock := flock.New(path, flock.SetFlag(flag))
	locked, err := lock.TryLock()
	if err != nil {
		return nil, err
	}
	if !locked {
		return nil, ErrLocked
	}
	return func() { _ = lock.Unlock() }, nil
}

func lockError(path string, err error) error {
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.ENOLCK) {
		return fmt.Errorf("lock %s: %w (%w)", path, ErrUnsupported, err)
	}
	return fmt.Errorf("lock %s: %w", path, err)
}
