package engine

import (
	"errors"
	"math/bits"
	"os"
	"strings"
	"syscall"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"

	"go.etcd.io/bbolt"
)

// An intact store above 2 GiB opens on 64-bit systems. On 32-bit systems it is reported as too
// large, never as damaged.
func TestLargeStoreIsNotDamaged(t *testing.T) {
	wantTooLarge := func(err error) {
		if !errors.Is(err, ErrTooLarge) || strings.Contains(err.Error(), "remove") ||
			!isSystemError(err) {
			t.Errorf("%v, want a store that is too large", err)
		}
	}
	wantTooLarge(OpenError(FileName, syscall.ENOMEM))
	for _, size := range []int64{2100 << 20, 4100 << 20} {
		dir := t.TempDir()
		db := toyDB(t, dir, 10)
		if err := errors.Join(db.Close(), os.Truncate(db.path, size)); err != nil {
			t.Fatal(err)
		}
		if bits.UintSize == 64 {
			wantCount(t, openTestDB(t, dir), Train, 10)
			continue
		}
		_, err := openIn(dir)
		wantTooLarge(err)
	}
}

// A store rejects rows beyond its size limit and keeps the existing ones. Deleting rows frees space
// again.
func TestStoreDoesNotOutgrowTheMachine(t *testing.T) {
	db := toyDB(t, t.TempDir(), 5000)
	must(t, db.view(func(btx *bbolt.Tx) error {
		db.maxSize = btx.Size() - int64(btx.DB().Stats().FreeAlloc) + 20<<10
		return nil
	}))
	if err := importAs(db, Train, nodetest.CSV(4000), "more.csv"); !errors.Is(err, ErrTooLarge) {
		t.Errorf("import: %v", err)
	}
	wantCount(t, db, Train, 5000)
	if err := destroyImport(db, db.State().Imports[0].ID); err != nil {
		t.Fatal(err)
	}
	importCSV(t, db, Train, nodetest.CSV(4000))
	db.maxSize = 1
	_, err := addFeedback(t, db, schemas.Row{1, 1, 0, 1, 1}, 1, "id")
	if !errors.Is(err, ErrTooLarge) {
		t.Errorf("feedback: %v", err)
	}
}
