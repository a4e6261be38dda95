package store

import (
	"crypto/rand"
	"path/filepath"
	"testing"

	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// The tests of this package run all layers together. These helpers reach below the public API.

const (
	journalFile = FileName + ".journal"
	pageBytes   = 4096 // size of a journal page
)

func (s *Store) db() engine.TestHooks { return s.table.TestHooks() }

// dataKey returns the data key in a directory, creating the key if it does not exist.
func dataKey(t testing.TB, dir string) *seal.Box {
	t.Helper()
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	must(t, err)
	return key
}

// openFaulty is like Open, with a hook that can make each durable write fail.
func openFaulty(dir string, key *seal.Box, beforeWrite func() error) (*Store, error) {
	key = key.Sub("store")
	return open(dir, engine.Config{Key: key, BeforeWrite: beforeWrite}, table.NewPolicy(dir, key),
		nil)
}

// flipBlock flips a bit of a block's rows. The file's pages stay valid.
func flipBlock(t *testing.T, s *Store, i int) {
	t.Helper()
	must(t, s.db().CorruptBlock(s.db().State().Blocks[i], func(b []byte) { b[len(b)-1] ^= 1 }))
}

// sealedSize returns the bytes that a block takes in the file.
func sealedSize(t *testing.T, s *Store, b *engine.Block) (size int) {
	t.Helper()
	must(t, s.db().CorruptBlock(b, func(sealed []byte) { size = len(sealed) }))
	return size
}

// onlyIf returns err if yes is true, and nil otherwise.
func onlyIf(yes bool, err error) error {
	if yes {
		return err
	}
	return nil
}
