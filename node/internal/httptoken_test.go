package internal_test

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/node/internal/httptoken"
	"choir.example/node/internal/nodetest"
)

func TestTokenFileIsSecret(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, httptoken.File)
	first, err := httptoken.Open(dir, rand.Reader)
	if err != nil || len(first) != 64 {
		t.Fatal(first, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if again, err := httptoken.Open(dir, rand.Reader); again != first || err != nil {
		t.Errorf("after a restart the token is another: %v", err)
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	_, err = httptoken.Open(dir, rand.Reader)
	nodetest.WantError(t, err, path, "is readable by other users (mode 0644)")
	_ = os.Chmod(path, 0o600)
	for _, damaged := range []string{"", first[:9], first[:40] + "\x00\x00"} {
		nodetest.WriteFile(t, path, []byte(damaged))
		if next, err := httptoken.Open(dir, rand.Reader); err != nil || len(next) != 64 ||
			next == first {
			t.Errorf("in place of %q: %q, %v", damaged, next, err)
		}
	}
	own := first[:63] + "g" // an owner's token, indistinguishable from one with a flipped bit
	nodetest.WriteFile(t, path, []byte(own))
	if got, err := httptoken.Open(dir, rand.Reader); err != nil || got != own {
		t.Errorf("the owner's token became %q, %v", got, err)
	}
	nodetest.WriteFile(t, path, []byte("my secret"))
	_, err = httptoken.Open(dir, rand.Reader)
	nodetest.WantError(t, err, path, "9 characters; expected at least 32; remove the file")
}

func TestAReplacedTokenLastsUntilTheAdoptedOneIsRevoked(t *testing.T) {
	dir := t.TempDir()
	own, err := httptoken.Open(dir, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	adopted := strings.Repeat("a", 64)
	for _, token := range []string{adopted, adopted, ""} {
		if err := httptoken.Adopt(dir, token); err != nil || httptoken.Read(dir) != adopted ||
			httptoken.Former(dir, adopted) != own {
			t.Fatalf("after adopting %q: %q and %q, %v", token, httptoken.Read(dir),
				httptoken.Former(dir, adopted),
				err)
		}
	}
	if err := os.Remove(filepath.Join(dir, httptoken.File)); err != nil {
		t.Fatal(err)
	}
	next, err := httptoken.Open(dir, rand.Reader)
	if err != nil || next == adopted || httptoken.Former(dir, next) != "" {
		t.Errorf("after the revocation: %q and %q, %v", next, httptoken.Former(dir, next), err)
	}
}
