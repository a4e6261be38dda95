package store

import (
	"bytes"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

// keyedTable creates a table like forgetful.table, whose column n is the key.
func (f *forgetful) keyedTable(name string) {
	f.t.Helper()
	schema := f.schema(hashedOwner)
	schema.Columns[schemas.ColumnIndex(schema, "n")].Key = true
	_, err := f.SetSchema(name, schema)
	f.ok(err)
}

func TestAnExportWithoutTheNameBringsNoErasedRowBack(t *testing.T) {
	for _, keyed := range []bool{true, false} {
		f := newForgetful(t)
		if keyed {
			f.keyedTable("a")
		} else {
			f.table("a", hashedOwner)
		}
		f.add("a", "77@-3=1 5@-2=2 @-1=3")
		f.erase("77")
		f.restart()
		if got := f.add("a", "@-3=1 5@-2=2 @-1=3 @-0.1=4"); got.Blocked != 1 {
			t.Errorf("keyed %v: %s", keyed, got)
		}
		f.want("a", "2 3 4")
	}
}

func TestAnOrderThatWasBlockedDoesNotReturnWithoutTheName(t *testing.T) {
	f := newForgetful(t)
	f.keyedTable("a")
	f.erase("77")
	f.add("a", "77@-3=1 5@-2=2")
	f.add("a", "@-3=1 5@-2=2 @-1=3")
	f.want("a", "2 3")
}

// The node lacked the customer's rows at the time of the erasure.
func TestARestoreBlocksTheRecordsThatItSkips(t *testing.T) {
	f := newForgetful(t)
	f.keyedTable("a")
	f.add("a", "77@-3=1 5@-2=2")
	lock, unlock := nodetest.LockPair(t)
	var backup bytes.Buffer
	f.ok(f.Backup(t.Context(), "", &backup, lock))
	_, err := f.Drop("a")
	f.ok(err)
	f.erase("77")
	_, err = f.Restore(t.Context(), "", &backup, unlock)
	f.ok(err)
	f.add("a", "@-3=1 5@-2=2 @-1=3")
	f.want("a", "2 3")
}

func TestAnImportedAddressIsErasedInAnyCase(t *testing.T) {
	f := newForgetful(t)
	s := f.table("a", hashedOwner)
	add := func(rows string) {
		_, err := s.Import(t.Context(), strings.NewReader("who,at,n,y\n"+rows),
			Source{Name: "rows.csv", Part: Train})
		f.ok(err)
	}
	add("aNn@example.org,2026-03-01,1,1\nbob@example.org,2026-03-01,2,1\n")
	f.erase("ann@example.org")
	add("anN@example.org,2026-03-02,3,1\nBob@example.org,2026-03-02,4,1\n")
	f.want("a", "2 4")
}

// A guest's row is a gap only until a file with the owner column has repeated it.
func TestTheSameFileShowsWhichOldRowsAreGuests(t *testing.T) {
	file := strings.Replace(visits(0, 100, 1e7), "u3,", ",", 1)
	f, _, _ := lateOwner(t, file)
	lock, unlock := nodetest.LockPair(t)
	var backup bytes.Buffer
	f.ok(f.Backup(t.Context(), "", &backup, lock))
	_, err := f.Drop("v")
	f.ok(err)
	_, err = f.Restore(t.Context(), "", &backup, unlock)
	f.ok(err)
	f.wantOwner("u7", 0, "rows")
	_, err = f.named("v").Import(t.Context(), strings.NewReader(file), Source{Name: "v.csv"})
	f.ok(err)
	f.wantOwner("u7", 2, "")
}

func TestDeletingTheOldImportClosesTheGap(t *testing.T) {
	file := strings.Replace(visits(0, 100, 1e7), "u3,", ",", 1)
	f, s, add := lateOwner(t, file)
	_, err := s.Delete(f.owner("u7").Tables[0].OwnerlessImports[0])
	f.ok(err)
	add(file)
	f.wantOwner("u7", 2, "")
}
