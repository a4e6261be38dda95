package fedtest

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"choir.example/internal/sealedfile"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
)

// FlipBit flips a bit in the middle of a file.
func FlipBit(t testing.TB, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 4
	nodetest.WriteFile(t, path, b)
}

// Box returns the data key of a node's directory, creating it if necessary.
func Box(t testing.TB, dir string) *seal.Box {
	t.Helper()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return box
}

// Corrupt flips a bit in a file in a node's directory, and in the file's spare copy if there is
// one.
func Corrupt(t testing.TB, dir, name string) {
	t.Helper()
	FlipBit(t, filepath.Join(dir, name))
	spare := filepath.Join(dir, sealedfile.SpareDir, name)
	if _, err := os.Stat(spare); err == nil {
		FlipBit(t, spare)
	}
}
