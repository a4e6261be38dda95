package platform_test

import (
	"io/fs"
	"path/filepath"
	"testing"

	"choir.example/internal/platform/diskspace"
)

func TestOf(t *testing.T) {
	dir := t.TempDir()
	size, free, err := diskspace.Of(dir)
	if err != nil || free == 0 || free > size {
		t.Fatalf("%d of %d bytes are free: %v", free, size, err)
	}
	if err := diskspace.Check(dir, size); !diskspace.IsFull(err) || diskspace.IsFull(fs.ErrPermission) {
		t.Errorf("writing as much as the disk holds: %v", err)
	}
	if _, _, err := diskspace.Of(filepath.Join(dir, "none")); err == nil {
		t.Error("a missing directory has a disk")
	}
}
