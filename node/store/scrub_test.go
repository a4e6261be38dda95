package store

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
)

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
		// The write corrupts the type field of the freelist page.
		t.Fatal(err)
	}
	if err := s.Scrub(t.Context()); err != nil ||
		!strings.Contains(s.Damage(), "the store cannot accept new rows: the file is damaged") {
		t.Errorf("%v, %q", err, s.Damage())
	}
	if rows, err := s.Rows(Train); err != nil || len(rows) != 700 {
		t.Errorf("%d rows, %v", len(rows), err)
	}
	_, err = importAs(t, s, Train, nodetest.CSV(1), "a.csv")
	nodetest.WantError(t, err, "the file is damaged")
}
