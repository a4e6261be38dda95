package nodetest

import (
	"testing"

	"choir.example/internal/testutil/tier"
)

// SmallDisk returns a directory on a disk of size bytes.
func SmallDisk(t *testing.T, size int) string {
	t.Helper()
	dir := t.TempDir()
	if err := mountTmpfs(dir, size); err != nil {
		tier.Unsupported(t, "a small disk cannot be mounted here (%v); as root it can", err)
	}
	t.Cleanup(func() {
		if err := unmount(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
