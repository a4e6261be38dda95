package engine

import "testing"

func TestWindowsStoreShrinksWhenItOpens(t *testing.T) {
	db := bulkyDB(t, t.TempDir(), 100)
	importCSV(t, db, Train, bulkyCSV(manyRows))
	if err := destroyImport(db, db.State().Imports[1].ID); err != nil {
		t.Fatal(err)
	}
	before := storeSize(t, db)
	db = reopen(t, db)
	if after := storeSize(t, db); after > before/4 {
		t.Errorf("the store had %d bytes, and has %d", before, after)
	}
	importCSV(t, db, Train, bulkyCSV(7))
	wantCount(t, reopen(t, db), Train, 107)
}
