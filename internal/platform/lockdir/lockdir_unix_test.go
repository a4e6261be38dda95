//go:build unix

package lockdir

import (
	"errors"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// If the file system does not support locks, the error names the file and suggests a fix.
func TestNoLocks(t *testing.T) {
	for _, why := range []syscall.Errno{syscall.ENOSYS, syscall.EOPNOTSUPP, syscall.ENOLCK} {
		path := filepath.Join(t.TempDir(), "lock")
		_, err := lock(path, func(int, int) error { return why })
		if !errors.Is(err, ErrUnsupported) || !errors.Is(err, why) ||
			!strings.Contains(err.Error(), path) {
			t.Errorf("%v: %v", why, err)
		}
	}
}
