package masking

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadPeers(t *testing.T) {
	key := func(b byte) ed25519.PublicKey { return append(make([]byte, 31), b) }
	own, a, b := Fingerprint(key(0)), Fingerprint(key(1)), Fingerprint(key(2))
	path := filepath.Join(t.TempDir(), "peers")
	if _, err := ReadPeers(path, key(0)); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("a missing file: %v", err)
	}
	for text, want := range map[string]string{
		"\ufeff# ours\r\n" + a + " north shop\r\n\n" + own + "\n" + strings.ToUpper(b) + "#b\n" + a: "",

		"":                      " lists no other node",
		"# " + a + "\n" + own:   " lists no other node",
		a + "\n\n" + b[1:]:      ":3: ",
		"north " + a:            `:1: "north" is not a fingerprint`,
		a + " north" + b + " b": ":1 has two",

		strings.Repeat("#", maxPeersFile+1): " is larger than 1 MiB",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		pins, err := ReadPeers(path, key(0))
		if want == "" && (err != nil || len(pins) != 2) || want != "" && (err == nil ||
			!strings.Contains(err.Error(), path+want) || !strings.Contains(err.Error(), peersHint)) {
			t.Errorf("%.200q: %d pins, %v", text, len(pins), err)
		}
	}
}
