package store

import (
	"bytes"
	"strings"
	"testing"

	"choir.example/internal/data/unavailable"
	"choir.example/node/internal/nodetest"
)

func TestBackupsKeepUnavailableItems(t *testing.T) {
	from, to := openTestStore(t, t.TempDir()), openTestStore(t, t.TempDir())
	importPurchases(t, from, purchaseSchema(true), "a,1,10,5\n")
	want := func(s *Store, items string) {
		t.Helper()
		list, err := s.Unavailable()
		if again, _ := s.Unavailable(); err != nil || strings.Join(list.Items, " ") != items ||
			again != list {
			t.Fatalf("got %v, %v; want a cached list of %q", list, err, items)
		}
	}
	want(to, "")
	long := strings.Repeat("tea", 100) // too long to be stored inline
	change := unavailable.Change{Add: []unavailable.Name{unavailable.Name(long), "10"}}
	if _, err := from.ChangeUnavailable(t.Context(), change); err != nil {
		t.Fatal(err)
	}
	lock, unlock := nodetest.LockPair(t)
	file := bytes.NewReader(backup(t, from, lock))
	if _, err := to.Restore(t.Context(), file, unlock, file.Size(), nil); err != nil {
		t.Fatal(err)
	}
	want(to, "10 "+long)
	if _, err := to.Delete(to.List()[0].ID); err != nil {
		t.Fatal(err)
	}
	want(to, "10 "+long)
}
