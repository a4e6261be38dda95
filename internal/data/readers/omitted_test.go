package readers_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

func shopSales() *schemas.Schema {
	return &schemas.Schema{Name: "sales", Unit: "sale", Label: "back", Grow: true,
		Ignore: []string{"shop"}, Columns: []schemas.Column{
			{Name: "price", Kind: schemas.Numeric, Max: 100},
			{Name: "colour", Kind: schemas.Category, Categories: []string{"red"}},
			{Name: "order", Kind: schemas.ID, Max: 1000, Group: true},
			{Name: "day", Kind: schemas.Time},
			{Name: "customer", Kind: schemas.ID, Hashed: true, Owner: true, Min: 1,
				Max: schemas.OwnerHashes},
			{Name: "back", Kind: schemas.Boolean, Required: true}}}
}

// omittedIn reads a file, and returns the reason and the values of each omitted row.
func omittedIn(s *schemas.Schema, file string, how readers.CSV) (all []string, err error) {
	how.Growth = growth.New(s)
	how.Omitted = new(func(row schemas.Row, why readers.Omission) error {
		text := []string{"open", "bad", "filtered"}[why]
		for k, c := range how.Growth.Schema().Columns {
			switch {
			case math.IsNaN(row[k]):
			case c.Kind == schemas.Time:
				at, _ := schemas.TimeOf(row[k])
				text += " " + at.Format("Jan2")
			case c.Owner:
				text += " customer"
			default:
				text += " " + schemas.ToText(&c, row[k:k+1])
			}
		}
		all = append(all, text)
		return nil
	})
	_, err = readers.Format("").Read(strings.NewReader(file), "sales", s, how,
		func(int, schemas.Row) error { return nil })
	if colours := how.Growth.Schema().Columns[1].Categories; len(colours) > 1 {
		err = errors.Join(err, fmt.Errorf("omitted rows added the colours %v", colours[1:]))
	}
	return all, err
}

func TestOmittedRowsAreReported(t *testing.T) {
	const file = `shop,price,colour,order,day,customer,back
a,1,red,1,2026-03-01,ann,true
a,2,blue,2,2026-03-02,bob,
a,many,green,3,2026-03-03,cy,true
a,4,red,4,someday,dee,false
b,many,pink,5,2026-03-05,eve,true
b,6,red,6,2026-03-05,eve,true
b,7,red,7,someday,eve,true
b,8,red,8,2099-03-08,eve,true
`
	want := []string{"open 2 blue 2 Mar2 customer", "bad 3 Mar3", "bad 4", "filtered Mar5",
		"filtered Mar5", "filtered Mar8"}
	how := readers.CSV{SkipBad: 2, Filter: &readers.Filter{Column: "shop", Values: []string{"a"}}}
	for name, file := range map[string]string{"CSV": file, "JSON": asJSONLines(file),
		"workbook": asWorkbook(t, file)} {
		if got, err := omittedIn(shopSales(), file, how); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestOmittedLinesWithoutCells(t *testing.T) {
	const header = "price,colour,order,day,customer,back\n"
	const rows = "10,red,1,2026-03-01,ann,true\n20,red,2,2026-03-02,bob,false\n" +
		"35,red,3,2026-03-02,cy,false\n"
	const object = `{"price":1,"colour":"red","order":1,"day":"2026-03-01","customer":"a","back":1}`
	for _, c := range []struct {
		name, file string
		want       []string
	}{
		{"ragged", header + rows + "1,red,4\n", []string{"bad"}},
		{"totals", header + rows + "65,Total,,,,\n", nil},
		{"repeated header", header + rows + header + rows, nil},
		{"blank", header + ",,,,,\n" + rows, nil},
		{"truncated object", object + "\n" + `{"order":4,"day":` + "\n", []string{"bad"}},
		{"blank objects", object + "\n{}\n" + `{"order":null,"day":""}`, nil},
		{"numbers in an object", object + "\n" + `{"price":[],"order":4,"day":20260304,"back":1}`,
			[]string{"bad 4 Mar4"}},
	} {
		got, err := omittedIn(shopSales(), c.file, readers.CSV{SkipBad: 2})
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

func TestLineWithoutItsFirstLineIsOmitted(t *testing.T) {
	s := shopSales()
	s.Columns[3].Inherit = true
	const file = "shop,price,colour,order,day,customer,back\n,1,red,7,,,true\n" +
		"a,2,red,8,2026-03-02,bob,true\n"
	how := readers.CSV{Filter: &readers.Filter{Column: "shop", Values: []string{"a"}}}
	for _, file := range []string{file, asJSONLines(file)} {
		if got, err := omittedIn(s, file, how); err != nil || !slices.Equal(got, []string{"bad 7"}) {
			t.Errorf("got %q, %v in\n%s", got, err, file)
		}
	}
}

func TestFilteredRowsReportNoWrongPeriod(t *testing.T) {
	const first = `{"shop":"b","day":"03/04/2026"}` + "\n"
	how := readers.CSV{Earlier: &dialects.Dialect{Dates: schemas.DatesDayFirst},
		Filter: &readers.Filter{Column: "shop", Values: []string{"a"}}}
	got, err := omittedIn(shopSales(), first, how)
	if err != nil || !slices.Equal(got, []string{"filtered Apr3"}) {
		t.Errorf("in the saved date order: got %q, %v", got, err)
	}
	_, err = omittedIn(shopSales(), first+`{"shop":"b","day":"03/21/2026"}`, how)
	if !errors.Is(err, schemas.ErrDates) {
		t.Errorf("after a date in the other order: %v", err)
	}
}

func TestFilteredLineWithoutQuantityCoversNoDay(t *testing.T) {
	s := shopSales()
	s.Label = "price"
	s.History = &schemas.History{By: []string{schemas.NodeEntity}, Step: "1d", Horizon: "1d",
		Totals: true}
	const file = "shop,price,colour,order,day,customer,back\nb,1,red,1,2026-03-01,ann,true\n" +
		"b,,red,2,2026-03-02,bob,true\n"
	how := readers.CSV{Filter: &readers.Filter{Column: "shop", Values: []string{"a"}}}
	for _, file := range []string{file, asJSONLines(file)} {
		got, err := omittedIn(s, file, how)
		if err != nil || !slices.Equal(got, []string{"filtered Mar1"}) {
			t.Errorf("got %q, %v in\n%s", got, err, file)
		}
	}
}

func TestEmailAddressWithCapitalsHasAnAlias(t *testing.T) {
	// A history makes the reader deliver the rows after the whole file, in the order of their
	// times.
	withHistory := shopSales()
	withHistory.Columns = append(withHistory.Columns, schemas.Column{Name: "earlier",
		Kind: schemas.Sequence, Of: "order", By: "customer", Length: 2, Max: 1000})
	const file = `price,colour,order,day,customer,back
1,red,1,2026-03-04, Ann@Example.com ,true
2,red,2,2026-03-03,bob@example.com,true
3,red,3,2026-03-02,aB3,true
4,red,4,2026-03-01,CY@example.com,true
`
	var none records.Aliases
	want := []records.Aliases{none.With(schemas.HashOwner("ann@example.com")), none, none,
		none.With(schemas.HashOwner("cy@example.com"))}
	for _, s := range []*schemas.Schema{shopSales(), withHistory} {
		for _, file := range []string{file, asJSONLines(file)} {
			how := readers.CSV{Aliases: new(records.Aliases)}
			got := make([]records.Aliases, len(want))
			_, err := readers.Format("").Read(strings.NewReader(file), "sales", s, how,
				func(_ int, row schemas.Row) error {
					got[int(row[0])-1] = *how.Aliases
					return nil
				})
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("got %q, %v; want %q in\n%s", got, err, want, file)
			}
		}
	}
}
