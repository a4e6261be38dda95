//go:build unix

package lockdir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestLock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	unlock, err := Lock(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Lock(path); !errors.Is(err, ErrTaken) {
		t.Errorf("%v, want %v", err, ErrTaken)
	}
	unlock()
	again, err := Lock(path)
	if err != nil {
		t.Fatal(err)
	}
	again()
	if _, err := Lock(filepath.Join(path, "none")); err == nil || errors.Is(err, fs.ErrExist) {
		t.Errorf("%v, want an error that names the path", err)
	}
}

// If the file system has no locks, the error names the file and says what to do.
func TestNoLocks(t *testing.T) {
	for _, why := range []syscall.Errno{syscall.ENOSYS, syscall.EOPNOTSUPP, syscall.ENOLCK} {
		path := filepath.Join(t.TempDir(), "lock")
		_, err := lock(path, func(int, int) error { return why })
		if !errors.Is(err, ErrNone) || !errors.Is(err, why) || !strings.Contains(err.Error(), path) {
			t.Errorf("%v: %v", why, err)
		}
	}
}
