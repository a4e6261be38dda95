package store

import (
	"errors"
	"math/bits"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/node/internal/nodetest"

	"go.etcd.io/bbolt"
)

// A sound store above 2 GiB opens on 64 bits. On 32 bits it is too large, and never damaged.
func TestLargeStoreIsNotDamaged(t *testing.T) {
	wantTooLarge := func(err error) {
		if !errors.Is(err, ErrTooLarge) || strings.Contains(err.Error(), "remove") || !isSystemError(err) {
			t.Errorf("%v, want a store that is too large", err)
		}
	}
	wantTooLarge(OpenError(FileName, syscall.ENOMEM))
	for _, size := range []int64{2100 << 20, 4100 << 20} {
		dir := t.TempDir()
		s := toyStore(t, dir, 10)
		if err := errors.Join(s.Close(), os.Truncate(s.path, size)); err != nil {
			t.Fatal(err)
		}
		if bits.UintSize == 64 {
			wantCount(t, openTestStore(t, dir), Train, 10)
			continue
		}
		_, err := openIn(dir)
		wantTooLarge(err)
	}
}

// A store refuses rows beyond its limit and keeps the others. Deleting makes room again.
func TestStoreDoesNotOutgrowTheMachine(t *testing.T) {
	s := toyStore(t, t.TempDir(), 5000)
	must(t, s.view(func(btx *bbolt.Tx) error {
		s.maxSize = btx.Size() - int64(btx.DB().Stats().FreeAlloc) + 20<<10
		return nil
	}))
	if _, err := importAs(t, s, Train, nodetest.CSV(4000), "more.csv"); !errors.Is(err, ErrTooLarge) {
		t.Errorf("import: %v", err)
	}
	wantCount(t, s, Train, 5000)
	if _, err := s.Delete(s.List()[0].ID); err != nil {
		t.Fatal(err)
	}
	importCSV(t, s, Train, nodetest.CSV(4000))
	rows, err := s.Rows(Train)
	s.maxSize = 1
	if err == nil {
		err = s.AddExample("id", rows[0], time.Now())
	}
	if !errors.Is(err, ErrTooLarge) {
		t.Errorf("feedback: %v", err)
	}
}
