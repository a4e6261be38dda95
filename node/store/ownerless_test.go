package store

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

// visits returns a file with the rows numbered in [from, to), and at most the given number of
// distinct values. Row n belongs to customer n%50.
func visits(from, to, values int) string {
	text := "who,n,y\n"
	for n := from; n < to; n++ {
		text += fmt.Sprintf("u%d,%d,1\n", n%50, n*n/7%values)
	}
	return text
}

// lateOwner imports a file into a table and then adds the table's owner column.
func lateOwner(t *testing.T, file string) (*forgetful, *Store, func(file string) Imported) {
	f := newForgetful(t)
	schema := nodetest.ParseSchema(t, `{"name":"v","unit":"row","label":"y","ignore":["who"],
		"columns":[{"name":"n","kind":"numeric","max":1e7},{"name":"y","kind":"boolean"}]}`)
	s, err := f.SetSchema("", schema)
	f.ok(err)
	add := func(file string) Imported {
		t.Helper()
		got, err := s.Import(t.Context(), strings.NewReader(file), Source{Name: "v.csv"})
		f.ok(err)
		return got
	}
	add(file)
	schema.Ignore, schema.Columns = nil, append(schema.Columns,
		schemas.Column{Name: "who", Owner: true})
	schema.Complete()
	_, err = f.SetSchema("", schema)
	f.ok(err)
	return f, s, add
}

func (f *forgetful) wantOwner(id string, rows int, gaps string) {
	f.t.Helper()
	if o := f.owner(id); o.Count() != rows || strings.Join(o.Gaps(), ",") != gaps {
		f.t.Errorf("%s has %d rows and the gaps %v, want %d and %q", id, o.Count(), o.Gaps(), rows,
			gaps)
	}
}

func TestTheSameFileGivesRowsTheirOwners(t *testing.T) {
	for _, values := range []int{3, 1e7} {
		file := visits(0, 2500, values)
		f, s, add := lateOwner(t, file)
		before := s.List()
		f.wantOwner("u7", 0, "rows")
		if got := add(file); got.Replaced != 2500 || got.Added != 0 || got.Already {
			t.Errorf("%d values: %s", values, got)
		}
		if got := add(file); !got.Already || !slices.Equal(s.List(), before) {
			t.Errorf("a third time: %s; imports %+v, want %+v", got, s.List(), before)
		}
		f.restart()
		f.wantOwner("u7", 50, "")
	}
}

func TestALaterExportGivesRowsTheirOwners(t *testing.T) {
	f, s, add := lateOwner(t, visits(10, 2000, 1e7))
	if got := add(visits(5000, 5100, 1e7)); got.Replaced != 0 || got.Added != 100 {
		t.Errorf("other rows: %s", got)
	}
	// one row now belongs to a guest
	got := add(strings.Replace(visits(100, 3000, 1e7), "u3,", ",", 1))
	if got.Replaced != 1899 || got.Added != 1000 || got.Import.Rows != 1000 {
		t.Errorf("%s; %+v", got, got)
	}
	f.wantOwner("u7", 58+2, "rows")
	// The second file has shown that the row of u3 is a guest's.
	if got := f.owner("u7").Tables[0]; got.Ownerless != 90 ||
		!slices.Equal(got.OwnerlessImports, []string{s.List()[0].ID}) {
		t.Errorf("%d rows of the imports %v are a gap", got.Ownerless, got.OwnerlessImports)
	}
	_, err := s.Delete(s.List()[0].ID)
	f.ok(err)
	f.wantOwner("u7", 58+2, "")
}

func TestRowsThatAreEqualByChanceGainNoOwners(t *testing.T) {
	_, _, add := lateOwner(t, "who,n,y\n"+strings.Repeat("a,1,1\nb,2,1\n", 20))
	if got := add("who,n,y\nc,2,1\nd,2,1\ne,1,1\n"); got.Replaced != 0 || got.Added != 3 {
		t.Error(got)
	}
}

// The erasure could not find the customer's rows, so they are destroyed when a later import
// identifies their owner.
func TestOwnersComeAfterAnErasure(t *testing.T) {
	for _, values := range []int{3, 1e7} {
		file := visits(0, 400, values)
		f, s, add := lateOwner(t, file)
		f.erase("u7")
		if got := add(file); got.Replaced != 392 || got.Blocked != 8 || got.Erased != 8 {
			t.Error(got)
		}
		if got := add(file); !got.Already {
			t.Errorf("a third time: %s", got)
		}
		f.wantOwner("u7", 0, "")
		f.wantOwner("u8", 8, "")
		if rows := s.List()[0].Rows; rows != 392 {
			t.Errorf("%d rows are left", rows)
		}
	}
}

func TestGapsAreTheSameForEveryCustomer(t *testing.T) {
	f := newForgetful(t)
	gaps := func(want string) {
		t.Helper()
		f.wantOwner("77", 1, want)
		f.wantOwner("6", 0, want)
	}
	s := f.table("a", numberedOwner)
	f.add("a", "77@-3=1")
	gaps("")
	f.ok(s.AddExample("p", schemas.Row{math.NaN(), 0, 2, 1}, f.now))
	f.add("a", "@-2=3")
	gaps("")           // guests
	two := *s.Schema() // customer 77 may be the payer of an earlier row
	two.Columns = append(slices.Clip(two.Columns), schemas.Column{Name: "payer", Owner: true})
	two.Complete()
	f.ok(s.SetSchema(&two))
	gaps("rows")
	f.table("b", noOwner)
	gaps("column,rows")
	f.table("c", hashedOwner)
	f.add("c", "5@-3=1")
	flipBlock(t, f.named("c"), 0)
	gaps("column,rows,damage")
}

func TestABackupFromBeforeTheOwnerColumnIsAGap(t *testing.T) {
	f := newForgetful(t)
	f.table("a", noOwner)
	f.add("a", "77@-3=1")
	lock, unlock := nodetest.LockPair(t)
	var backup bytes.Buffer
	f.ok(f.Backup(t.Context(), "", &backup, lock))
	_, err := f.Drop("a")
	f.ok(err)
	f.table("a", hashedOwner)
	f.wantOwner("77", 0, "")
	_, err = f.Restore(t.Context(), "", &backup, unlock)
	f.ok(err)
	f.wantOwner("77", 0, "column")
}
