// Package memdir gives tests a directory in memory. A federation syncs a dozen files in each round,
// and virtual time stands still while it waits for a disk.
package memdir

import (
	"os"
	"testing"

	"choir.example/internal/platform/diskspace"
)

const (
	parent = "/dev/shm"
	// minFree rules out the 64 MiB that containers have by default.
	minFree = 2 << 30
)

// New returns an empty directory that is removed at the end of the test. It is in memory if the
// system has room there, and an ordinary temporary directory otherwise.
func New(t testing.TB) string {
	t.Helper()
	if _, free, err := diskspace.Of(parent); err != nil || free < minFree {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(parent, "choir-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
