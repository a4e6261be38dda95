//go:build unix

package lockdir

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// Lock takes an exclusive lock on the file at path, creating the file if necessary. The lock is
// held until unlock is called or the process exits, and the file is not removed afterwards. Lock
// does not wait: it returns ErrLocked if another process holds the lock, and ErrUnsupported if the
// file system does not support locks.
func Lock(path string) (unlock func(), err error) { return lock(path, syscall.Flock) }

func lock(path string, flock func(fd, how int) error) (unlock func(), err error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock directory: %w", err)
	}
	err = flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	switch {
	case errors.Is(err, syscall.EWOULDBLOCK):
		err = ErrLocked
	case errors.Is(err, syscall.ENOSYS) || errors.Is(err, syscall.EOPNOTSUPP) ||
		errors.Is(err, syscall.ENOLCK):
		err = fmt.Errorf("lock %s: %w (%w)", path, ErrUnsupported, err)
	case err != nil:
		err = fmt.Errorf("lock %s: %w", path, err)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return unlocker(f), nil
}

// LockDir is like [Lock] but locks the directory itself, without a lock file. If the file system
// does not support locks, LockDir takes no lock and returns no error.
func LockDir(dir string) (unlock func(), err error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if errors.Is(syscall.Flock(int(d.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		return nil, errors.Join(ErrLocked, d.Close())
	}
	return unlocker(d), nil
}

// Release unlocks a file that is about to be closed. Closing alone is not enough, because a child
// process shares the lock between its fork and its exec.
func Release(f *os.File) { _ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) }

func unlocker(f *os.File) func() {
	return func() {
		Release(f)
		_ = f.Close()
	}
}
