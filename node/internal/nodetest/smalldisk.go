package nodetest

import (
	"testing"

	"choir.example/internal/testutil/tier"
)

// SmallDisk returns a directory on a temporary file system with a capacity of size bytes.
func SmallDisk(t *testing.T, size int) string {
	t.Helper()
	dir := t.TempDir()
	if err := mountTmpfs(dir, size); err != nil {
		tier.Unsupported(t, "cannot mount a small disk (%v); run the test as root", err)
	}
	t.Cleanup(func() {
		if err := unmount(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
