package lockdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"choir.example/internal/platform/osfile"

	"golang.org/x/sys/windows"
)

// Lock takes an exclusive lock on the file at path, creating the file if necessary. The lock is
// held until unlock is called or the process exits, and the file is not removed afterwards. Lock
// does not wait: it returns ErrLocked if another process holds the lock, and ErrUnsupported if the
// file system does not support locks.
//
// Lock does not use gofrs/flock, which locks the first byte. Every release of choir must lock the
// same byte, or two releases could write to one directory.
func Lock(path string) (unlock func(), err error) {
	f, err := osfile.OpenFile(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, fmt.Errorf("lock directory: %w", err)
	}
	// Lock a byte far beyond the end of the file, because Windows also blocks reads of a locked
	// range.
	h, at := windows.Handle(f.Fd()), &windows.Overlapped{OffsetHigh: 1 << 30}
	err = windows.LockFileEx(h, windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY,
		0, 1, 0, at)
	switch {
	case err == windows.ERROR_LOCK_VIOLATION:
		err = ErrLocked
	case err == windows.ERROR_INVALID_FUNCTION || errors.Is(err, errors.ErrUnsupported):
		err = fmt.Errorf("lock %s: %w (%w)", path, ErrUnsupported, err)
	case err != nil:
		err = fmt.Errorf("lock %s: %w", path, err)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return sync.OnceFunc(func() {
		// Unlock explicitly, because Windows may release the lock of a closed file only after a
		// delay.
		_ = windows.UnlockFileEx(h, 0, 1, 0, at)
		_ = f.Close()
	}), nil
}

// LockDir is like Lock but locks a directory. Windows can lock only files, so LockDir leaves a
// .lock file in the directory. It succeeds if the file system does not support locks.
func LockDir(dir string) (unlock func(), err error) {
	if unlock, err = Lock(filepath.Join(dir, ".lock")); errors.Is(err, ErrUnsupported) {
		return func() {}, nil
	}
	return unlock, err
}
