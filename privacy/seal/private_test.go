//go:build unix

package seal

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A key file that other users can read is rejected until its owner fixes the permissions.
func TestExposedKeysAreRefused(t *testing.T) {
	dir := t.TempDir()
	box := openKeys(t, dir)
	f := newFederation(t, "shop", noon)
	rootKey := filepath.Join(dir, "root.key")
	if err := WriteRootKey(rootKey, f.root, "many voices", 2); err != nil {
		t.Fatal(err)
	}
	if err := f.creds[RoleOperator].Save(dir, box); err != nil {
		t.Fatal(err)
	}
	keys := func() error { _, err := OpenKeys(dir, rand.Reader); return err }
	for _, c := range []struct {
		file string
		open func() error
	}{
		{"unseal.key", keys},
		{"data.key", keys},
		{"data.key", func() error { _, err := UnsealedBy(dir); return err }},
		{"data.key", func() error {
			return Reseal(dir, Unseal{Mode: UnsealFile},
				Unseal{Mode: UnsealFile})
		}},
		{"root.key", func() error { _, err := ReadRootKey(rootKey, "many voices"); return err }},
		{"credential", func() error { _, err := LoadCredential(dir, box); return err }},
	} {
		path := filepath.Join(dir, c.file)
		for mode, want := range map[os.FileMode]string{0o644: "(mode 0644)", 0o640: "(mode 0640)",
			0o602: "(mode 0602)"} {
			if err := os.Chmod(path, mode); err != nil {
				t.Fatal(err)
			}
			err := c.open()
			var exposed *ExposedError
			if !errors.As(err, &exposed) || !strings.Contains(err.Error(),
				path+" is readable by other users "+want) || exposed.Fix() != "chmod 600 "+path {
				t.Errorf("%s with mode %04o: %v", c.file, mode, err)
			}
		}
		if err := os.Chmod(path, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := c.open(); err != nil {
			t.Errorf("%s with mode 0600 again: %v", c.file, err)
		}
	}
}

// A key file owned by root may be group-readable, so that another user can read it, but not
// group-writable.
func TestFilesOfRoot(t *testing.T) {
	for _, c := range []struct {
		mode        os.FileMode
		owner, self int
		want        bool
	}{
		{0o600, 0, 0, false},
		{0o440, 0, 65532, false},
		{0o640, 0, 65532, false},
		{0o660, 0, 65532, true},
		{0o444, 0, 65532, true},
		{0o440, 0, 0, true},
		{0o440, 65532, 65532, true},
		{0o440, 1000, 65532, true},
		{0o440, -1, 65532, true},
	} {
		if got := exposed(c.mode, c.owner, c.self); got != c.want {
			t.Errorf("mode %04o, owned by %d and read by %d: exposed is %v, want %v",
				c.mode, c.owner, c.self, got, c.want)
		}
	}
}
