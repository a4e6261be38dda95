package store

import (
	"os"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"

	"go.etcd.io/bbolt"
)

// flipBlock flips a bit of a block's rows. The file's pages stay valid.
func flipBlock(t *testing.T, s *Store, i int) {
	t.Helper()
	b := s.state.Load().Blocks[i]
	sealed := sealedBlock(t, s, b)
	sealed[len(sealed)-1] ^= 1
	must(t, s.update(func(btx *bbolt.Tx) error { return blobOf(btx, b).Put(blobKey, sealed) }))
}

// The scrub finds every damaged row, and notices when the rows are good again.
func TestScrubCountsDamagedRows(t *testing.T) {
	s := toyStore(t, t.TempDir(), 3*MaxBlockRows+6)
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
	must(t, s.update(func(btx *bbolt.Tx) error {
		return btx.Bucket(bucketDirectory).Put([]byte(s.state.Load().Blocks[0].slot()), []byte("x"))
	}))
	if err := s.Scrub(t.Context()); err != nil || !strings.Contains(s.Damage(), RepairHint) {
		t.Errorf("%v, %q", err, s.Damage())
	}
	lock, _ := nodetest.LockPair(t)
	backup(t, s, lock)
}

// The scrub checks pages while the store is in use. If one is damaged, rows can still be read, but
// nothing is written.
func TestScrubFindsDamagedPages(t *testing.T) {
	s := toyStore(t, t.TempDir(), 700)
	f, err := os.OpenFile(s.path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	c, _, free, err := newestMeta(f, uint64(info.Size()))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0x77}, int64(free*c.size)+8); err != nil {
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
