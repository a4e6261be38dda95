package store

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

// The scrub finds every damaged row, and notices when the rows are good again.
func TestScrubCountsDamagedRows(t *testing.T) {
	s := toyStore(t, t.TempDir(), 3*engine.MaxBlockRows+6)
	if err := s.Scrub(t.Context()); err != nil || s.Damage() != "" {
		t.Fatalf("a sound store: %v, %s", err, s.Damage())
	}
	flipBlock(t, s, 3)
	flipBlock(t, s, 1)
	if err := s.Scrub(t.Context()); err != nil ||
		!strings.Contains(s.Damage(), "1030 rows of import") ||
		!strings.Contains(s.Damage(), "the first is row 1025") || s.DamagedRows() != 1030 {
		t.Errorf("%v, %s", err, s.Damage())
	}
	flipBlock(t, s, 3) // flips back
	flipBlock(t, s, 1)
	if err := s.Scrub(t.Context()); err != nil || s.Damage() != "" {
		t.Errorf("whole again: %v, %s", err, s.Damage())
	}
}

// A damaged directory would fail the next start. The scrub tells while memory still has it.
func TestScrubFindsADamagedDirectory(t *testing.T) {
	s := toyStore(t, t.TempDir(), 5)
	must(t, s.db().CorruptEntry(s.db().State().Blocks[0]))
	if err := s.Scrub(t.Context()); err != nil || !strings.Contains(s.Damage(), engine.RepairHint) {
		t.Errorf("%v, %q", err, s.Damage())
	}
	lock, _ := nodetest.LockPair(t)
	backup(t, s, lock)
}

// The scrub checks pages while the store is in use. If one is damaged, rows can still be read, but
// nothing is written.
func TestScrubFindsDamagedPages(t *testing.T) {
	s := toyStore(t, t.TempDir(), 700)
	f, err := os.OpenFile(s.db().Path(), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, starts := usedPages(t, filepath.Dir(s.db().Path()))
	if _, err := f.WriteAt([]byte{0x77}, int64(starts[len(starts)-1])+8); err != nil {
		// the kind of the page that lists free pages
		t.Fatal(err)
	}
	if err := s.Scrub(t.Context()); err != nil ||
		!strings.Contains(s.Damage(), "the store takes no more rows: the file is damaged") {
		t.Errorf("%v, %q", err, s.Damage())
	}
	if rows, err := s.Rows(Train); err != nil || len(rows) != 700 {
		t.Errorf("%d rows, %v", len(rows), err)
	}
	_, err = importAs(t, s, Train, nodetest.CSV(1), "a.csv")
	nodetest.WantError(t, err, "the file is damaged")
}
