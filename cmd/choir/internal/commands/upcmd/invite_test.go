package upcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestAnInvitationHasOnlyPlainNames(t *testing.T) {
	path := filepath.Join(t.TempDir(), "east.invite")
	read := func(key, name string) error {
		text := fmt.Appendf(nil, `{"name": "east", "job": "j", "model": "m", "token": "choir-token-1",
			"schema": "name: orders", %q: %q}`, key, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := readInvitation(path)
		return err
	}
	for _, key := range []string{"name", "job", "model"} {
		if err := read(key, "plain-1"); err != nil {
			t.Errorf("%s: %v", key, err)
		}
		for _, name := range []string{"", "..", "a/b", "a\nb", "a; b", "--a", "East"} {
			if read(key, name) == nil {
				t.Errorf("%s may be %q", key, name)
			}
		}
	}
}
