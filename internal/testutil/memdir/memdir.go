// Package memdir gives tests a temporary directory on an in-memory file system. This speeds up
// tests in virtual time: a federation syncs a dozen files per round, and virtual time cannot
// advance during disk I/O.
package memdir

import (
	"os"
	"testing"

	"choir.example/internal/platform/diskspace"
)

const (
	parent = "/dev/shm"
	// minFree is the free space required in /dev/shm. It excludes the default size in containers,
	// which is only 64 MiB.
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
