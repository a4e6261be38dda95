package store

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

// townOrders returns a file with the rows numbered in [from, to), in increments of step. Row n
// belongs to customer n%10, but customer 0 is a guest. Only customer 7 lives in Kettlewell.
func townOrders(from, to, step int) string {
	text := "id,who,town,n,y\n"
	for n := from; n < to; n += step {
		who, town := fmt.Sprint("u", n%10), "Leeds"
		switch n % 10 {
		case 0:
			who = ""
		case 7:
			town = "Kettlewell"
		}
		text += fmt.Sprintf("o%d,%s,%s,%d,1\n", n, who, town, n)
	}
	return text
}

// townOrdersSchema returns the schema for townOrders. It has a key column if identity contains
// "key", and an owner column if identity contains "owner".
func townOrdersSchema(t *testing.T, identity string) *schemas.Schema {
	s := nodetest.ParseSchema(t, `{"name":"p","unit":"row","label":"y","grow":true,"columns":[
		{"name":"town","kind":"category","categories":["Leeds"]},
		{"name":"n","kind":"numeric","max":1e7},{"name":"y","kind":"boolean"}]}`)
	if strings.Contains(identity, "key") {
		s.Columns = append(s.Columns, schemas.Column{Name: "id", Key: true})
	}
	if strings.Contains(identity, "owner") {
		s.Columns = append(s.Columns, schemas.Column{Name: "who", Owner: true})
	}
	s.Complete()
	return s
}

func (f *forgetful) importText(s *Store, file string) Imported {
	f.t.Helper()
	got, err := s.Import(f.t.Context(), strings.NewReader(file), Source{Name: "p.csv", Part: Train})
	f.ok(err)
	return got
}

func TestAnImportDestroysTheRowsThatAnErasureCouldNotFind(t *testing.T) {
	first := townOrders(0, 100, 1)
	for name, c := range map[string]struct {
		before, after, file string
		erased, left        int
	}{
		"no key, the same file":      {"", "owner", first, 10, 90},
		"no key, a longer export":    {"", "owner", townOrders(0, 120, 1), 10, 108},
		"no key, half of the rows":   {"", "owner", townOrders(50, 100, 1), 5, 95},
		"no key, only the customer":  {"", "owner", townOrders(7, 100, 10), 10, 90},
		"no key, other rows":         {"", "owner", townOrders(100, 200, 1), 0, 190},
		"a key, the same file":       {"key", "key owner", first, 10, 90},
		"a key, only the customer":   {"key", "key owner", townOrders(7, 100, 10), 10, 90},
		"a key, other rows":          {"key", "key owner", townOrders(100, 200, 1), 0, 190},
		"a new key, the same file":   {"", "key owner", first, 10, 90},
		"a new key, a longer export": {"", "key owner", townOrders(0, 120, 1), 10, 108},
		"a key, the customer has moved": {"key", "key owner",
			strings.ReplaceAll(first, "Kettlewell", "Malham"), 10, 90},
	} {
		t.Run(name, func(t *testing.T) {
			f := newForgetful(t)
			s, err := f.SetSchema("", townOrdersSchema(t, c.before))
			f.ok(err)
			f.importText(s, first)
			f.erase("u7")
			f.ok(s.SetSchema(townOrdersSchema(t, c.after)))
			snapshot, key := s.db().Pin(), s.db().Stats().Key
			defer snapshot.Close()

			if got := f.importText(s, c.file); got.Erased != c.erased {
				t.Errorf("%s; want %d erased", got, c.erased)
			}
			renewed := s.db().Stats().Key != key
			if want := c.erased > 0; renewed != want || snapshot.Erased() != want {
				t.Errorf("new key: %v, snapshots ended: %v; want %v", renewed, snapshot.Erased(),
					want)
			}
			f.restart()
			s = f.named("p")
			rows, err := s.Rows(Train)
			f.ok(err)
			theirs := 0
			for _, row := range rows {
				if int(row[1])%10 == 7 {
					theirs++
				}
			}
			if len(rows) != c.left || theirs != 10-c.erased {
				t.Errorf("%d rows are left, %d of the customer; want %d and %d", len(rows), theirs,
					c.left, 10-c.erased)
			}
			listed := fmt.Sprint(s.Schema().Columns[0].Categories)
			if strings.Contains(listed, "Kettlewell") != (theirs > 0) ||
				strings.Contains(listed, "Malham") {
				t.Errorf("the schema lists %s", listed)
			}
		})
	}
}

// Without a key, a guest's row can have the same values as a blocked row. Only one of the two may
// be removed, however often the file is imported.
func TestABlockedRowDoesNotTakeTheEqualRowOfAGuest(t *testing.T) {
	const file = "who,n,y\nu7,1,1\n,1,1\nu8,2,1\n"
	f, s, add := lateOwner(t, file)
	f.erase("u7")
	for _, want := range []int{1, 0, 0} {
		if got := add(file); got.Erased != want || s.List()[0].Rows != 2 {
			t.Fatalf("%s, and %d rows are left; want %d erased and 2 left", got, s.List()[0].Rows,
				want)
		}
	}
}

func TestABlockedRowDoesNotTakeARowThatIsEqualByChance(t *testing.T) {
	f, s, add := lateOwner(t, visits(0, 400, 3))
	f.erase("u7")
	if got := add("who,n,y\nu7,1,1\nu8,1,1\nu9,2,1\n"); got.Erased != 0 || s.List()[0].Rows != 400 {
		t.Errorf("%s, and the first import has %d of 400 rows", got, s.List()[0].Rows)
	}
}

// Guests have no owner, and their rows repeat the values of customers' rows.
func TestBlockedRowsNeverTakeTheRowsOfGuests(t *testing.T) {
	orders := func(from, to int) string {
		text := "id,who,town,n,y\n"
		for n := from; n < to; n++ {
			who := fmt.Sprint("u", n%10)
			if n%3 == 0 {
				who = ""
			}
			text += fmt.Sprintf("o%d,%s,Leeds,%d,1\n", n, who, n*n*n%101)
		}
		return text
	}
	for before, late := range map[string]int{"owner": 0, "": 67} { // u7 has 67 of the rows
		f := newForgetful(t)
		s, err := f.SetSchema("", townOrdersSchema(t, before))
		f.ok(err)
		f.importText(s, orders(0, 1000))
		f.erase("u7")
		f.ok(s.SetSchema(townOrdersSchema(t, "owner")))
		for i, file := range []string{orders(0, 1000), orders(0, 1000), orders(0, 1020)} {
			want := 0
			if i == 0 {
				want = late
			}
			if got := f.importText(s, file); got.Erased != want {
				t.Errorf("first schema %q, import %d: %s; want %d erased", before, i, got, want)
			}
		}
	}
}
