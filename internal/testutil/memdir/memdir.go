// Package memdir gives tests a temporary directory on an in-memory file system. This speeds up
// tests that run in virtual time (with a simulated clock). A federation syncs a dozen files per
// round, and the simulated clock cannot advance during disk I/O.
package memdir

import (
	"os"
	"os/exec"
	"testing"

	"choir.example/internal/platform/diskspace"
)

const (
	// Parent is the mount point of the in-memory file system.
	Parent = "/dev/shm"
	// minFree is the free space required in /dev/shm. A container's default /dev/shm has only 64
	// MiB, and is therefore not used.
	minFree = 2 << 30
)

// New returns an empty directory that is removed at the end of the test. The directory is in
// /dev/shm if that has enough free space, and is an ordinary temporary directory otherwise.
func New(t testing.TB) string {
	t.Helper()
	if !hasSpace() {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(Parent, "choir-test-")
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

// Usable reports whether Parent can replace the temporary directory. Some systems forbid programs
// there, which tests need.
func Usable() bool {
	probe, err := os.CreateTemp(Parent, "choir-test-")
	if err != nil {
		return false
	}
	defer os.Remove(probe.Name())
	defer probe.Close()
	if err := probe.Chmod(0o700); err != nil {
		return false
	}
	_, err = exec.LookPath(probe.Name())
	return err == nil && hasSpace()
}

func hasSpace() bool {
	_, free, err := diskspace.Of(Parent)
	return err == nil && free >= minFree
}
