package store

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// purchaseSchema returns a purchase log. With baskets, its last column is a quantity.
func purchaseSchema(baskets bool) *schemas.Schema {
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "item", Grow: true, Baskets: baskets,
		Ignore: []string{"units"}, Columns: []schemas.Column{
			{Name: "customer", Owner: true, Required: true},
			{Name: "at", Kind: schemas.Time, Required: true},
			{Name: "history", Kind: schemas.Sequence, Length: 2, Max: 2, Of: "item", By: "customer"},
			{Name: "item", Kind: schemas.ID, Categories: []string{"10", "20"}},
		}}
	if baskets {
		s.Ignore, s.Columns = nil, append(s.Columns, schemas.Column{Name: "units", Quantity: true})
	}
	s.Complete()
	return s
}

func importPurchases(t *testing.T, s *Store, schema *schemas.Schema, rows string) Imported {
	t.Helper()
	if err := s.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	done, err := s.Import(t.Context(), strings.NewReader("customer,at,item,units\n"+rows),
		Source{Name: "day.csv", Part: Train})
	if err != nil {
		t.Fatal(err)
	}
	return done
}

// A buffered import would sort the second file by time.
func TestTableGainsBasketsAndStreamsImports(t *testing.T) {
	s, plain, baskets := openTestStore(t, t.TempDir()), purchaseSchema(false), purchaseSchema(true)
	importPurchases(t, s, plain, "a,1,10,5\n")
	if _, err := s.RowsAs(baskets.WithoutKeys(), Train); err != nil {
		t.Errorf("a job with baskets does not fit the plain table: %v", err)
	}
	importPurchases(t, s, baskets, "a,3,10,-2\na,2,20,1\na,5,30,8\n")
	importPurchases(t, s, plain, "a,4,30,7\n")
	show := func(rows []schemas.Row, err error) (text string) {
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range rows {
			text += fmt.Sprint(row[2:])
		}
		return text
	}
	for _, c := range []struct{ name, got, want string }{
		{"table", show(s.Rows(Train)),
			"[0 0 1 NaN][1 2 1 -2][0 1 2 1][1 3 3 8][2 1 3 7]"},
		{"plain job", show(s.RowsAs(plain.WithoutKeys(), Train)), "[0 0 1][1 2 1][0 1 2]"},
		{"private job", show(s.PrivateRows(baskets.WithoutKeys())), "[0 0 1 NaN][1 2 1 -2][0 1 2 1]"},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, c.got, c.want)
		}
	}
}

func TestLaterExportsOfAPurchaseLog(t *testing.T) {
	day := func(from, units int) (rows string) {
		for i := from; i < from+200; i++ {
			rows += fmt.Sprintf("c%d,%d,%d,%d\n", i%9, i, 1000+i, units*(1+i%3))
		}
		return rows
	}
	for _, keyed := range []bool{false, true} {
		s, schema := openTestStore(t, t.TempDir()), purchaseSchema(true)
		schema.Columns[1].Key = keyed
		for i, units := range []int{1, -1000, 0} {
			if w := importPurchases(t, s, schema, day(200*i, units)).Skipped.Warnings; len(w) > 0 {
				t.Errorf("quantities of %d: %q", units, w)
			}
		}
		done := importPurchases(t, s, schema, day(500, 0))
		n, _ := s.Count(Train)
		if n != 700 || done.Unchanged != 100 {
			t.Errorf("keyed %v: %s, and %d rows", keyed, done, n)
		}
	}
}
