package ingest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
)

// wantGrown checks the categories of a growingTable, and the columns kind and n of its rows.
func wantGrown(t *testing.T, s *fixture, want string) {
	t.Helper()
	sn := s.Snapshot()
	defer sn.Close()
	words := sn.State().Schema.Columns[0].Categories
	var rows []string
	must(t, sn.Scan(func(row schemas.Row, _ *engine.Meta) error {
		word := "-"
		if row[0] >= 0 {
			word = words[int(row[0])]
		}
		rows = append(rows, fmt.Sprint(word, "=", row[1]))
		return sn.State().Schema.Check(row)
	}))
	slices.Sort(rows)
	if got := fmt.Sprint(words, rows); got != want {
		t.Errorf("the table has %s, want %s", got, want)
	}
}

var (
	lateCoupon = schemas.Column{Name: "coupon", Kind: schemas.Numeric, Max: 1000}
	lateWho    = schemas.Column{Name: "who", Owner: true}
)

// export returns a file of 200 orders with the columns in header. Every second order has a coupon.
func export(header string) string {
	text := header + "\n"
	for n := range 200 {
		values := map[string]string{"id": fmt.Sprint("o", n), "who": fmt.Sprint("u", n), "y": "1",
			"kind": "shoes", "n": fmt.Sprint(n), "coupon": []string{fmt.Sprint(n), ""}[n%2]}
		fields := strings.Split(header, ",")
		for i, name := range fields {
			fields[i] = values[name]
		}
		text += strings.Join(fields, ",") + "\n"
	}
	return text
}

func gainColumn(t *testing.T, s *fixture, c schemas.Column) {
	t.Helper()
	next := *s.Schema()
	next.Columns = append(slices.Clone(next.Columns), c)
	next.Complete()
	must(t, s.SetSchema(&next))
}

func importOnce(t *testing.T, s *fixture, file string) (Imported, error) {
	return s.Import(t.Context(), strings.NewReader(file), Source{Name: "f"})
}

// columnOf returns a column's first value in each row.
func columnOf(t *testing.T, s *fixture, name string) (values []float64) {
	sn := s.Snapshot()
	defer sn.Close()
	at, _ := sn.State().Schema.Place(name)
	must(t, sn.Scan(func(row schemas.Row, _ *engine.Meta) error {
		values = append(values, row[at])
		return nil
	}))
	return values
}

func TestRowsAreRecognisedWithoutAColumn(t *testing.T) {
	for _, c := range []schemas.Column{orderKey, lateWho} {
		for _, gained := range []bool{false, true} {
			s := growingTable(t)
			if gained {
				importCSV(t, s, engine.Train, "kind,n,y\nshoes,0.5,0\n")
			}
			gainColumn(t, s, lateCoupon)
			importCSV(t, s, engine.Train, export("kind,n,y,coupon"))
			before := columnOf(t, s, "coupon")
			gainColumn(t, s, c)
			got, err := importOnce(t, s, export(c.Name+",kind,n,y"))
			kept := slices.EqualFunc(columnOf(t, s, "coupon"), before, records.SameValue)
			if err != nil || got.Replaced != 200 || !kept {
				t.Errorf("%s, gained %v: %s, %v; coupons kept: %v", c.Name, gained, got, err, kept)
			}
		}
	}
}

func TestAnAbsentColumnHidesNoOverlap(t *testing.T) {
	for _, files := range [][2]string{{"kind,n,y,coupon", "n,y"}, {"n,y", "kind,n,y,coupon"}} {
		s := growingTable(t, lateCoupon)
		importCSV(t, s, engine.Train, export(files[0]))
		got, err := importOnce(t, reopen(t, s), export(files[1]))
		if err != nil || got.Added != 0 {
			t.Errorf("%q: %s, %v", files, got, err)
		}
	}
}

func TestGainedColumnsTellRowsApart(t *testing.T) {
	s := growingTable(t)
	importCSV(t, s, engine.Train, "kind,n,y\nshoes,0.5,0\n")
	gainColumn(t, s, lateCoupon)
	importCSV(t, s, engine.Train, export("kind,n,y,coupon"))
	other := "kind,n,y,coupon\n"
	for n := range 200 {
		other += fmt.Sprintf("shoes,%d,1,%[1]d.5\n", n)
	}
	// Those without a coupon.
	if got, err := importOnce(t, s, other); err != nil || got.Replaced != 100 {
		t.Errorf("with other coupons: %s, %v", got, err)
	}

	s = growingTable(t)
	importCSV(t, s, engine.Train, "kind,n,y\nshoes,0.5,0\n")
	gainColumn(t, s, lateCoupon)
	importCSV(t, s, engine.Train,
		export("kind,n,y,coupon")+"shoes,1,0,\nshoes,1,0,5\nshoes,1,0,6\n")
	gainColumn(t, s, schemas.Column{Name: "who", Kind: schemas.ID, Min: 1, Max: 9, Owner: true})
	file := strings.ReplaceAll(export("kind,n,y,coupon,who"), ",u", ",1") +
		"shoes,1,0,7,7\nshoes,1,0,6,6\nshoes,1,0,5,5\nshoes,1,0,,4\n"
	got, err := importOnce(t, s, file)
	if owners := fmt.Sprint(columnOf(t, s, "who")[201:]); err != nil || owners != "[4 5 6 7]" {
		t.Errorf("%s, %v: the owners are %s", got, err, owners)
	}
}

func TestAGuestsOrderByHTTPNeedsNoOwner(t *testing.T) {
	s := growingTable(t, orderKey, lateWho)
	send := func(row string) (Appended, error) {
		return s.Append(t.Context(), strings.NewReader(row), Source{}, "")
	}
	_, err := send(`{"id":"A","who":"ann","kind":"shoes","n":1,"y":1}`)
	must(t, err)
	ann := columnOf(t, s, "who")[0]
	got, err := send(
		`[{"id":"A","kind":"shoes","n":2,"y":1},{"id":"B","kind":"shoes","n":1,"y":1}]`)
	if err != nil || got.Added != 1 || got.Replaced != 1 || columnOf(t, s, "who")[0] != ann ||
		!slices.Equal(got.Skipped.Absent, []string{"who"}) {
		t.Errorf("%+v, %v", got, err)
	}
	_, err = send(`{"id":"C","whose":"bob","kind":"shoes","n":1,"y":1}`)
	if !errors.Is(err, validate.ErrUnknownColumn) {
		t.Errorf("with a renamed owner: %v", err)
	}
	_, err = importOnce(t, s, `{"id":"C","kind":"shoes","n":1,"y":1}`)
	if !errors.Is(err, validate.ErrMissingColumn) {
		t.Errorf("an export without owners: %v", err)
	}
}

func TestGuestsAreLeftOutOfALog(t *testing.T) {
	for _, key := range []bool{false, true} {
		s := growingTable(t, schemas.Column{Name: "who", Owner: true, Required: true, Key: key})
		r := strings.NewReader("who,kind,n,y\n,hats,1,1\nann,shoes,2,1\n")
		got, err := s.Import(t.Context(), r, Source{Name: "f"})
		const say = "1 row added, 1 row without a customer skipped"
		if err != nil || !strings.HasSuffix(got.String(), say) {
			t.Errorf("%s, %v", got, err)
		}
		r = strings.NewReader(`{"kind":"caps","n":1,"y":1}`)
		if got, err := s.Append(t.Context(), r, Source{}, ""); err != nil ||
			got.Skipped.NoOwner != 1 {
			t.Errorf("by HTTP: %+v, %v", got, err)
		}
		wantGrown(t, s, "[shoes] [shoes=2]")
	}
}

func TestRowsPairWhicheverColumnsTheyLack(t *testing.T) {
	s := growingTable(t)
	importCSV(t, s, engine.Train, "kind,n,y\nshoes,0.5,0\n")
	for _, name := range strings.Split("abcde", "") {
		gainColumn(t, s, schemas.Column{Name: name, Kind: schemas.Numeric, Max: 9})
	}
	stored, file := "kind,n,y,a,b,c,d,e\n", "who,kind,n,y,a,b,c,d,e\n"
	for n := range 200 { // each of the first 30 rows lacks a different set of columns
		row := fmt.Sprintf("shoes,%d,1", n)
		for bit := range 5 {
			row += map[bool]string{true: ",", false: ",1"}[n < 30 && (n+1)>>bit&1 == 1]
		}
		stored += row + "\n"
		// Another customer's order, which differs in the only column that both rows have.
		if n == 29 {
			row = "shoes,29,1,2,,,,"
		}
		file += fmt.Sprintf("u%d,%s\n", n, row)
	}
	importCSV(t, s, engine.Train, stored)
	gainColumn(t, s, lateWho)
	got, err := s.Import(t.Context(), strings.NewReader(file), Source{Name: "f"})
	if err != nil || got.Replaced != 199 || got.Added != 1 {
		t.Errorf("%s, %v", got, err)
	}
}
