package node

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
)

// If the data key is missing but files sealed with it exist, the node does not create a new key. In
// an empty directory it creates one.
func TestLostDataKeyIsNotReplaced(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"identity", "store.db", "store.keys", "roots", "officers", "roster",
		"spool/aa.1.1"} {
		dir := t.TempDir()
		if err := os.MkdirAll(filepath.Join(dir, "spool"), 0o700); err != nil {
			t.Fatal(err)
		}
		nodetest.WriteFile(t, filepath.Join(dir, "http.token"), []byte("clear"))
		path := filepath.Join(dir, file)
		nodetest.WriteFile(t, path, []byte("sealed"))
		deps := Deps{Rand: rand.Reader}
		_, err := deps.dataKey(dir)
		nodetest.WantError(t, err, filepath.Join(dir, "keys", "data.key")+" is missing", path,
			"restore a copy",
			"an empty directory", "a new token")
		if !errors.Is(err, seal.ErrKeyLost) {
			t.Errorf("%s: %v", file, err)
		}
		if _, err := os.Stat(filepath.Join(dir, "keys")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: keys were made: %v", file, err)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if _, err := deps.dataKey(dir); err != nil {
			t.Errorf("without %s: %v", file, err)
		}
	}
}
