package diskspace

import (
	"io/fs"
	"path/filepath"
	"testing"
)

func TestOf(t *testing.T) {
	dir := t.TempDir()
	size, free, err := Of(dir)
	if err != nil || free == 0 || free > size {
		t.Fatalf("%d of %d bytes are free: %v", free, size, err)
	}
	if err := Check(dir, size); !IsFull(err) || IsFull(fs.ErrPermission) {
		t.Errorf("writing as much as the disk holds: %v", err)
	}
	if _, _, err := Of(filepath.Join(dir, "none")); err == nil {
		t.Error("a missing directory has a disk")
	}
}
