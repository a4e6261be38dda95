package store

import (
	"bytes"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/table"
)

// backupOf backs a store up, and returns a function that restores the backup into another.
func backupOf(t *testing.T, s *Store) (restore func(*Store) error) {
	lock, unlock := nodetest.LockPair(t)
	b := backup(t, s, lock)
	return func(to *Store) error {
		_, err := to.Restore(t.Context(), bytes.NewReader(b), unlock, 0, nil)
		return err
	}
}

// wantFirst checks when the orders numbered in [from, to) were first seen.
func wantFirst(t *testing.T, s *Store, from, to int, want int64) {
	t.Helper()
	all := ordersIn(t, s)
	for n := from; n < to; n++ {
		if all[n].first != want {
			t.Fatalf("order %d was first seen at %d, want %d", n, all[n].first, want)
		}
	}
}

func deleteAll(t *testing.T, s *Store) {
	for _, im := range s.List() {
		_, err := s.Delete(im.ID)
		must(t, err)
	}
}

func TestRestoreKeepsTheDaysOfAnEmptiedTable(t *testing.T) {
	s := ordersStore(t, orderKey)
	first := onDay(s, 0)
	importOrders(t, s, ordersFrom(0, 800), Source{})
	backup := backupOf(t, s)
	second := onDay(s, 5)
	importOrders(t, s, ordersFrom(800, 4000), Source{})
	deleteAll(t, s)
	onDay(s, 9)
	must(t, backup(s))
	wantImported(t, importOrders(t, s, ordersFrom(700, 4000), Source{}), 3200, 0, 100)
	wantFirst(t, s, 0, 800, first)
	wantFirst(t, s, 800, 4000, second)
}

// A new machine has no record of the keys that arrived after the backup.
func TestRowsAfterARestoreGetNoSecondDay(t *testing.T) {
	lost, s := ordersStore(t, orderKey), ordersStore(t, orderKey)
	first := onDay(lost, 0)
	importOrders(t, lost, ordersFrom(0, 100), Source{})
	onDay(s, 3)
	// imported before the node owner has found the backup
	importOrders(t, s, ordersFrom(90, 100), Source{})
	deleteAll(t, s)
	must(t, backupOf(t, lost)(s))
	onDay(s, 9)
	importOrders(t, s, ordersFrom(50, 150), Source{})
	importOrders(t, s, ordersFrom(150, 200), Source{})
	next := onDay(s, 10)
	importOrders(t, s, ordersFrom(0, 300), Source{})
	for range 2 {
		wantFirst(t, s, 0, 90, first)
		wantFirst(t, s, 90, 200, table.UnknownFirstSeen)
		wantFirst(t, s, 200, 300, next)
		deleteAll(t, s) // the key index alone must give the same result
		onDay(s, 20)
		importOrders(t, s, ordersFrom(0, 300), Source{})
	}
}
