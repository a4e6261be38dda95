package engine

import (
	"os"
	"path/filepath"
	"testing"

	"choir.example/node/internal/nodetest"

	"go.etcd.io/bbolt"
)

// An interrupted write loses only rows that had not been acknowledged yet.
func TestCutJournalLosesOnlyItsLastBatch(t *testing.T) {
	db := bulkyDB(t, t.TempDir(), 1)
	for _, n := range []int{2, 3, 12} {
		appendSmall(t, db, bulkyCSV(n))
	}
	if db.journal.next < 3 {
		t.Fatalf("the journal has %d pages, want a batch of several", db.journal.next)
	}
	wantCount(t, killed(t, db), Train, 18)
	overwrite(t, db.journalPath(), (db.journal.next-2)*pageBytes+512, make([]byte, 512))
	wantCount(t, killed(t, db), Train, 6)
}

// An older version can read only the layout without a journal. Close leaves the store in that
// layout.
func TestLayoutTellsOfTheJournal(t *testing.T) {
	db := toyDB(t, t.TempDir(), 0)
	appendSmall(t, db, nodetest.CSV(1))
	appendSmall(t, db, nodetest.CSV(2))
	crashed := copyFiles(t, filepath.Dir(db.path))
	must(t, db.Close())
	for dir, want := range map[string]string{crashed: "3+journal", filepath.Dir(db.path): "3"} {
		raw(t, dir, func(btx *bbolt.Tx) error {
			_, err := os.Stat(filepath.Join(dir, FileName+journalSuffix))
			if got := btx.Bucket(bucketMeta).Get(metaLayout); string(got) != want ||
				(err == nil) != (dir == crashed) {
				t.Errorf("the layout is %q, want %q; its journal: %v", got, want, err)
			}
			return nil
		})
	}
	must(t, os.Remove(filepath.Join(crashed, FileName+journalSuffix)))
	_, err := Open(crashed, Config{Key: db.box})
	nodetest.WantError(t, err, "store.db.journal", "missing", RepairHint)
}
