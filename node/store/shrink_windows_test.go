package store

import "testing"

func TestWindowsStoreShrinksWhenItOpens(t *testing.T) {
	s := bulkyStore(t, t.TempDir(), 100)
	importCSV(t, s, Train, bulkyCSV(manyRows))
	if _, err := s.Delete(s.List()[1].ID); err != nil {
		t.Fatal(err)
	}
	before := storeSize(t, s)
	s = reopen(t, s)
	if after := storeSize(t, s); after > before/4 {
		t.Errorf("the store had %d bytes, and has %d", before, after)
	}
	importCSV(t, s, Train, bulkyCSV(7))
	wantCount(t, reopen(t, s), Train, 107)
}
