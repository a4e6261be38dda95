//go:build unix

package groupaccess

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"choir.example/internal/platform/lockdir"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// sharedTree returns a directory as fsGroup leaves it. Each file contains its own name.
func sharedTree(t *testing.T) tree {
	root, err := os.OpenRoot(t.TempDir())
	must(t, err)
	t.Cleanup(func() { _ = root.Close() })
	for _, dir := range []string{"keys", "blobs"} {
		must(t, root.Mkdir(dir, 0o700), root.Chmod(dir, 0o770|fs.ModeSetgid))
	}
	for name, mode := range map[string]fs.FileMode{
		"keys/data.key": 0o660, "blobs/a": 0o660, "blobs/b": 0o660, "public": 0o664,
	} {
		must(t, root.WriteFile(name, []byte(name), 0o600), root.Chmod(name, mode))
	}
	return tree{Root: root}
}

func wantModes(t *testing.T, in tree, modes map[string]fs.FileMode) {
	t.Helper()
	for name, mode := range modes {
		info, err := in.Stat(name)
		must(t, err)
		if info.Mode().Perm() != mode {
			t.Errorf("%s has mode %v; want %v", name, info.Mode().Perm(), mode)
		}
		if text, _ := in.ReadFile(name); !info.IsDir() && string(text) != name {
			t.Errorf("%s contains %q", name, text)
		}
	}
}

func TestRevoke(t *testing.T) {
	shared := sharedTree(t)
	unlock, err := lockdir.LockDir(shared.Name())
	must(t, err)
	if _, err := Revoke(shared.Name(), "keys/data.key", "."); !errors.Is(err, lockdir.ErrLocked) {
		t.Errorf("in a directory that is in use: %v", err)
	}
	unlock()
	for _, want := range []bool{true, false} {
		revoked, err := Revoke(shared.Name(), "keys/data.key", ".")
		if err != nil || revoked != want {
			t.Fatalf("revoked is %v, %v; want %v", revoked, err, want)
		}
	}
	wantModes(t, shared, map[string]fs.FileMode{
		"keys": 0o700, "keys/data.key": 0o600, "blobs": 0o700, "blobs/a": 0o600, "public": 0o664,
	})
}

func TestRevokeFinishesAfterACrash(t *testing.T) {
	shared := sharedTree(t)
	must(t, shared.WriteFile(journal, nil, 0o600), shared.Chmod("keys/data.key", 0o600))
	_, err := Revoke(shared.Name(), "keys/data.key", ".")
	must(t, err)
	wantModes(t, shared, map[string]fs.FileMode{"blobs/a": 0o600})
}

// Another user's entries are replaced, also if a crash left half a replacement. The replaced file
// is overwritten, unless it has another link.
func TestReplace(t *testing.T) {
	shared := sharedTree(t)
	must(t, shared.Mkdir("blobs"+suffix, 0o700), shared.Rename("blobs/a", "blobs"+suffix+"/a"))
	must(t, shared.replaceDir("blobs", 0o700))
	must(t, shared.WriteFile("blobs/a"+suffix, []byte("half"), 0o600))
	must(t, shared.Link("blobs/b", "backup"))
	remains := map[string]string{"blobs/a": string(make([]byte, 7)), "blobs/b": "blobs/b"}
	for name, want := range remains {
		old, err := shared.Open(name)
		must(t, err)
		info, err := old.Stat()
		must(t, err)
		must(t, shared.replaceFile(name, info))
		if left, _ := io.ReadAll(old); string(left) != want {
			t.Errorf("the old %s contains %q; want %q", name, left, want)
		}
		must(t, old.Close())
	}
	wantModes(t, shared, map[string]fs.FileMode{"blobs": 0o700, "blobs/a": 0o600, "blobs/b": 0o600})
	for _, pattern := range []string{"*" + suffix, "*/*" + suffix} {
		if left, _ := filepath.Glob(filepath.Join(shared.Name(), pattern)); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
	}
}
