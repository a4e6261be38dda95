//go:build unix

package lockdir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// If the file system does not support locks, the error names the file and suggests a fix.
func TestNoLocks(t *testing.T) {
	for _, why := range []syscall.Errno{syscall.ENOSYS, syscall.EOPNOTSUPP, syscall.ENOLCK} {
		path := filepath.Join(t.TempDir(), "lock")
		err := lockError(path, why)
		if !errors.Is(err, ErrUnsupported) || !errors.Is(err, why) ||
			!strings.Contains(err.Error(), path) {
			t.Errorf("%v: %v", why, err)
		}
	}
}

// Earlier releases and Python's huggingface_hub call flock(2) on the same paths.
func TestLocksExcludeOtherPrograms(t *testing.T) {
	dir := t.TempDir()
	for path, lock := range map[string]func(string) (func(), error){
		filepath.Join(dir, "lock"): Lock,
		dir:                        LockDir,
	} {
		unlock, err := lock(path)
		if err != nil {
			t.Fatal(err)
		}
		other, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		take := func() error { return syscall.Flock(int(other.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }
		if err := take(); !errors.Is(err, syscall.EWOULDBLOCK) {
			t.Errorf("%s: flock returned %v while choir held the lock", path, err)
		}
		unlock()
		if err := take(); err != nil {
			t.Fatal(err)
		}
		if _, err := lock(path); !errors.Is(err, ErrLocked) {
			t.Errorf("%s: %v, want %v", path, err, ErrLocked)
		}
	}
}
