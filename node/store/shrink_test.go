package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"

	"go.etcd.io/bbolt"
)

// manyRows of the bulky schema are more than it takes for the store to give disk space back.
const manyRows = 12_000

func storeSize(t *testing.T, s *Store) int64 {
	t.Helper()
	info, err := os.Stat(s.path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(s.newPath()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s: %v", s.newPath(), err)
	}
	return info.Size()
}

// An import that fails at its last row leaves no used disk space, nor does a deleted import. The
// store still works.
func TestStoreGivesSpaceBack(t *testing.T) {
	tier.Long.Require(t)
	s := bulkyStore(t, t.TempDir(), 100)
	before := storeSize(t, s) + 1<<20
	_, err := importAs(t, s, Train, bulkyCSV(manyRows)+"old"+strings.Repeat(",1", 128), "bad.csv")
	nodetest.WantError(t, err, "bad.csv:12002: column x0")
	if got := storeSize(t, s); got > before {
		t.Errorf("after a refused import the store has %d bytes, want at most %d", got, before)
	}
	importCSV(t, s, Train, bulkyCSV(manyRows))
	if got := storeSize(t, s); got < shrinkBytes {
		t.Fatalf("%d rows take %d bytes, too few for this test", manyRows, got)
	}
	if _, err := s.Delete(s.List()[1].ID); err != nil {
		t.Fatal(err)
	}
	if got := storeSize(t, s); got > before {
		t.Errorf("after a deletion the store has %d bytes, want at most %d", got, before)
	}
	addExample(t, s, "p", make(schemas.Row, 129))
	wantCount(t, s, Train, 101)
	s = reopen(t, s)
	wantCount(t, s, Train, 101)
}

// Readers during the replacement see the old data. Later writes go to the new file. No other
// process can open the directory in between.
func TestReadersGoOnWhileTheStoreShrinks(t *testing.T) {
	tier.Long.Require(t)
	s := bulkyStore(t, t.TempDir(), 100)
	importCSV(t, s, Train, bulkyCSV(manyRows))
	big := s.List()[1].ID
	deleted := make(chan error)
	kept := s.state.Load().Blocks[0]
	want := sealedBlock(t, s, kept)
	err := s.view(func(btx *bbolt.Tx) error {
		go func() {
			_, err := s.Delete(big)
			deleted <- err
		}()
		for old := s.bolt.Load(); s.bolt.Load() == old; { // until the new file is in place
			select {
			case err := <-deleted:
				return fmt.Errorf("the store has not shrunk: %w", err)
			default:
			}
			_, err := openIn(filepath.Dir(s.path))
			nodetest.WantError(t, err, "another process uses this directory")
		}
		if !bytes.Equal(blobOf(btx, kept).Get(blobKey), want) {
			t.Error("other rows are read")
		}
		importCSV(t, s, Train, bulkyCSV(7))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := <-deleted; err != nil {
		t.Error(err)
	}
	_, err = openIn(filepath.Dir(s.path))
	nodetest.WantError(t, err, "another process uses this directory")
	s = reopen(t, s)
	wantCount(t, s, Train, 107)
}

// The next start removes an incomplete smaller file that a crash left.
func TestHalfOfASmallerStoreIsRemoved(t *testing.T) {
	s := toyStore(t, t.TempDir(), 10)
	nodetest.WriteFile(t, s.newPath(), []byte(strings.Repeat("half", 1000)))
	s = reopen(t, s)
	storeSize(t, s)
	wantCount(t, s, Train, 10)
}
