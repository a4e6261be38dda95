package platform_test

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"choir.example/internal/platform/osfile"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestReplace(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	must(t, cmp.Or(osfile.MkdirAll(dir), osfile.MkdirAll(dir)))
	path := filepath.Join(dir, "file")
	for _, body := range []string{"the first", "next"} {
		f, err := osfile.CreateTemp(dir, ".new-")
		must(t, err)
		_, err = f.WriteString(body)
		must(t, cmp.Or(err, f.Sync(), f.Close(), osfile.Rename(f.Name(), path), osfile.SyncDir(dir)))
		if got, err := os.ReadFile(path); string(got) != body {
			t.Errorf("%q, %v; want %q", got, err, body)
		}
	}
	if osfile.MkdirAll(path) == nil {
		t.Error("a file was taken for a directory")
	}
	none := filepath.Join(dir, "none")
	_, unopened := osfile.Open(none)
	for _, err := range []error{unopened, osfile.Rename(none, path), osfile.SyncDir(none), osfile.Restrict(none)} {
		if !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%v, want %v", err, fs.ErrNotExist)
		}
	}
}

func TestFlags(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte("old"), 0o600))
	if _, err := osfile.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL); !errors.Is(err, fs.ErrExist) {
		t.Errorf("%v, want %v", err, fs.ErrExist)
	}
	for _, c := range []struct {
		flag int
		want string
	}{{os.O_RDWR | os.O_CREATE, "old"}, {os.O_WRONLY | os.O_CREATE | os.O_TRUNC, ""}} {
		f, err := osfile.OpenFile(path, c.flag)
		must(t, err)
		must(t, f.Close())
		if got, err := os.ReadFile(path); string(got) != c.want || err != nil {
			t.Errorf("flag %#x: %q, %v; want %q", c.flag, got, err, c.want)
		}
	}
}

func TestOpenFileCanBeRemoved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte("body"), 0o600))
	f, err := osfile.Open(path)
	must(t, err)
	defer f.Close()
	must(t, os.Remove(path))
	if got, err := io.ReadAll(f); string(got) != "body" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestScratchLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	f, err := osfile.Scratch(dir, "scratch")
	must(t, err)
	_, err = f.WriteString("body")
	must(t, err)
	got := make([]byte, 4)
	if _, err := f.ReadAt(got, 0); err != nil || string(got) != "body" {
		t.Errorf("%q, %v", got, err)
	}
	must(t, f.Close())
	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("%v, %v", left, err)
	}
}
