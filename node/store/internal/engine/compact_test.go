package engine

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

// manyRows is enough rows of bulkySchema to make the store release disk space when they are
// removed.
const manyRows = 12_000

func storeSize(t *testing.T, db *DB) int64 {
	t.Helper()
	info, err := os.Stat(db.path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(db.newPath()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s: %v", db.newPath(), err)
	}
	return info.Size()
}

// The disk space of a deleted import, or of one that fails at its last row, is released. The store
// still works afterwards.
func TestStoreGivesSpaceBack(t *testing.T) {
	tier.Long.Require(t)
	db := bulkyDB(t, t.TempDir(), 100)
	before := storeSize(t, db) + 1<<20
	err := importAs(db, Train, bulkyCSV(manyRows)+"old"+strings.Repeat(",1", 128), "bad.csv")
	nodetest.WantError(t, err, "bad.csv:12002: column x0")
	if got := storeSize(t, db); got > before {
		t.Errorf("after a refused import the store has %d bytes, want at most %d", got, before)
	}
	importCSV(t, db, Train, bulkyCSV(manyRows))
	if got := storeSize(t, db); got < shrinkBytes {
		t.Fatalf("%d rows take %d bytes, too few for this test", manyRows, got)
	}
	if err := destroyImport(db, db.State().Imports[1].ID); err != nil {
		t.Fatal(err)
	}
	if got := storeSize(t, db); got > before {
		t.Errorf("after a deletion the store has %d bytes, want at most %d", got, before)
	}
	_, err = addFeedback(t, db, make(schemas.Row, 129), 1, "p")
	must(t, err)
	wantCount(t, db, Train, 101)
	db = reopen(t, db)
	wantCount(t, db, Train, 101)
}

// While the file is being replaced, readers see the old data and no other process can open the
// directory. Later writes go to the new file.
func TestReadersGoOnWhileTheStoreShrinks(t *testing.T) {
	tier.Long.Require(t)
	db := bulkyDB(t, t.TempDir(), 100)
	importCSV(t, db, Train, bulkyCSV(manyRows))
	big := db.State().Imports[1].ID
	deleted := make(chan error)
	kept := db.State().Blocks[0]
	want := sealedBlock(t, db, kept)
	err := db.view(func(btx *bbolt.Tx) error {
		go func() {
			err := destroyImport(db, big)
			deleted <- err
		}()
		for old := db.bolt.Load(); db.bolt.Load() == old; { // until the new file is in place
			select {
			case err := <-deleted:
				return fmt.Errorf("the store has not shrunk: %w", err)
			default:
			}
			_, err := openIn(filepath.Dir(db.path))
			nodetest.WantError(t, err, "another process is using this directory")
		}
		if !bytes.Equal(blobOf(btx, kept).Get(blobKey), want) {
			t.Error("other rows are read")
		}
		importCSV(t, db, Train, bulkyCSV(7))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := <-deleted; err != nil {
		t.Error(err)
	}
	_, err = openIn(filepath.Dir(db.path))
	nodetest.WantError(t, err, "another process is using this directory")
	db = reopen(t, db)
	wantCount(t, db, Train, 107)
}

// The next start removes an incomplete compacted file that a crash left behind.
func TestHalfOfASmallerStoreIsRemoved(t *testing.T) {
	db := toyDB(t, t.TempDir(), 10)
	nodetest.WriteFile(t, db.newPath(), []byte(strings.Repeat("half", 1000)))
	db = reopen(t, db)
	storeSize(t, db)
	wantCount(t, db, Train, 10)
}
