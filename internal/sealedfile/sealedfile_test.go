package sealedfile

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/privacy/seal"
)

func newFile(t *testing.T) File {
	t.Helper()
	dir := t.TempDir()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return In(dir, "state", box)
}

// The file on disk is exactly what the box seals under the file's name. All released versions wrote
// this format.
func TestStoredFormat(t *testing.T) {
	f := newFile(t)
	for want, write := range map[string]func([]byte) error{
		"synced": f.Write, "unsynced": f.WriteUnsynced,
	} {
		if err := write([]byte(want)); err != nil {
			t.Fatal(err)
		}
		sealed, _ := os.ReadFile(f.Path)
		if plain, err := f.Box.Open([]byte("state"), sealed); err != nil || string(plain) != want {
			t.Errorf("the file opens as %q (%v), want %q", plain, err, want)
		}
		if plain, found, err := f.ReadPrivate(); !found || string(plain) != want {
			t.Errorf("read %q (%v), want %q", plain, err, want)
		}
	}
}

func TestMissingIsNotEmpty(t *testing.T) {
	f := newFile(t)
	if _, found, err := f.Read(); found || err != nil {
		t.Errorf("a missing file: found %v, %v", found, err)
	}
	if err := f.Write(nil); err != nil {
		t.Fatal(err)
	}
	if plain, found, err := f.Read(); !found || len(plain) > 0 {
		t.Errorf("an empty file: %q, found %v, %v", plain, found, err)
	}
}

func TestJSON(t *testing.T) {
	f, got := newFile(t), []int{7}
	if err := f.ReadJSON(&got); err != nil || !slices.Equal(got, []int{7}) {
		t.Errorf("a missing file gives %v, %v", got, err)
	}
	err := errors.Join(f.WriteJSON([]int{1, 2}), f.ReadJSON(&got))
	if err != nil || !slices.Equal(got, []int{1, 2}) {
		t.Errorf("read %v, %v", got, err)
	}
}

func TestOtherLabelsKeysAndDamageAreRefused(t *testing.T) {
	f := newFile(t)
	if err := f.Write([]byte("secret")); err != nil {
		t.Fatal(err)
	}
	sealed, _ := os.ReadFile(f.Path)
	cut := File{f.Path + ".cut", f.Box, f.Label}
	if err := os.WriteFile(cut.Path, sealed[:len(sealed)-1], 0o600); err != nil {
		t.Fatal(err)
	}
	for name, bad := range map[string]File{
		"another label": {f.Path, f.Box, "other"},
		"another key":   {f.Path, f.Box.Sub("other"), f.Label},
		"cut":           cut,
	} {
		if _, found, err := bad.Read(); found || !errors.Is(err, seal.ErrSealed) {
			t.Errorf("%s: found %v, %v", name, found, err)
		}
	}
}
