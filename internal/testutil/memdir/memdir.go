// Package memdir gives tests a temporary directory on an in-memory file system. This speeds up
// tests that run in virtual time (with a simulated clock). A federation syncs a dozen files per
// round, and the simulated clock cannot advance during disk I/O.
package memdir

import (
	"os"
	"testing"

	"choir.example/internal/platform/diskspace"
)

const (
	parent = "/dev/shm"
	// minFree is the free space required in /dev/shm. A container's default /dev/shm has only 64
	// MiB, and is therefore not used.
	minFree = 2 << 30
)

// New returns an empty directory that is removed at the end of the test. The directory is in
// /dev/shm if that has enough free space, and is an ordinary temporary directory otherwise.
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
