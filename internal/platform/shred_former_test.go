package platform_test

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"choir.example/internal/platform/shred"
)

// A hard link to the old content shows whether it was overwritten.
func TestFormerContent(t *testing.T) {
	for name, c := range map[string]struct {
		replaced, crash bool
		file, witness   string
	}{
		"replaced":                {true, false, "new", "\x00\x00\x00"},
		"given up":                {false, false, "old", "old"},
		"crash after the rename":  {true, true, "new", "\x00\x00\x00"},
		"crash before the rename": {false, true, "old", "old"},
	} {
		if c.crash && runtime.GOOS != "windows" {
			continue // only on Windows does the old content outlive the process
		}
		dir := t.TempDir()
		path, witness := filepath.Join(dir, "key"), filepath.Join(dir, "witness")
		if err := cmp.Or(os.WriteFile(path, []byte("old"), 0o600), os.Link(path, witness)); err != nil {
			t.Fatal(err)
		}
		former, err := shred.Hold(path)
		if err == nil && c.replaced {
			err = cmp.Or(os.WriteFile(path+".new", []byte("new"), 0o600), os.Rename(path+".new", path))
		}
		if err != nil {
			t.Fatal(err)
		}
		if c.crash {
			err = shred.Sweep(path)
		} else {
			if c.replaced {
				err = former.Overwrite()
			}
			former.Release()
		}
		file, _ := os.ReadFile(path)
		seen, _ := os.ReadFile(witness)
		left, _ := os.ReadDir(dir)
		if err != nil || string(file) != c.file || string(seen) != c.witness || len(left) != 2 {
			t.Errorf("%s: file %q, old content %q, files %v: %v", name, file, seen, left, err)
		}
	}
}
