//go:build unix

package lockdir

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// Lock locks the file at path, and creates it if necessary, until unlock is called or the process
// ends. The file stays there afterwards. Lock does not wait: it fails with ErrLocked if another
// process has the lock, and with ErrUnsupported if the file system has no locks.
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

// LockDir is Lock for a directory, and needs no file. If the file system has no locks, it succeeds.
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

// Release gives up the lock on a file that is about to be closed. Closing is not enough: a child
// process shares the lock from its fork until its exec.
func Release(f *os.File) { _ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) }

func unlocker(f *os.File) func() {
	return func() {
		Release(f)
		_ = f.Close()
	}
}
