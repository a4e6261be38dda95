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

// Lock locks the file at path, and creates it if necessary, until unlock is called or the process
// ends. The file stays there afterwards. Lock does not wait: it fails with ErrLocked if another
// process has the lock, and with ErrUnsupported if the file system has no locks.
func Lock(path string) (unlock func(), err error) {
	f, err := osfile.OpenFile(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, fmt.Errorf("lock directory: %w", err)
	}
	// The locked byte lies far beyond the end, because a lock keeps even readers away from its bytes.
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
		_ = windows.UnlockFileEx(h, 0, 1, 0, at) // closing unlocks too, but maybe not at once
		_ = f.Close()
	}), nil
}

// LockDir is Lock for a directory. Windows locks only files, so it leaves one in the directory. If
// the file system has no locks, it succeeds.
func LockDir(dir string) (unlock func(), err error) {
	if unlock, err = Lock(filepath.Join(dir, ".lock")); errors.Is(err, ErrUnsupported) {
		return func() {}, nil
	}
	return unlock, err
}

// Release does nothing: only on Unix does a child process share a lock.
func Release(*os.File) {}
