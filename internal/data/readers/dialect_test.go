package readers_test

import (
	"archive/zip"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/iotest"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/testutil/tier"
)

func ordersWithTime(t *testing.T, zone string) *schemas.Schema {
	t.Helper()
	s := &schemas.Schema{Name: "orders", Unit: "order", Label: "back", Columns: []schemas.Column{
		{Name: "at", Kind: schemas.Time, Zone: zone},
		{Name: "price", Kind: schemas.Numeric, Max: 1e7},
		{Name: "city", Kind: schemas.Category,
			Categories: []string{"Ulm", "Köln", "女装", "上海", "Café"}},
		{Name: "back", Kind: schemas.Boolean},
		{Name: "hour", Part: schemas.PartHour, Of: "at"},
		{Name: "weekday", Part: schemas.PartWeekday, Of: "at"},
	}}
	s.Complete()
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s
}

// ordersFile returns a file with the given values in one column and ordinary values in the others.
// The value "…" expands to more rows than the reader inspects in advance.
func ordersFile(separator, column string, values ...string) string {
	names := []string{"at", "price", "city", "back"}
	text := strings.Join(names, separator) + "\n"
	for _, value := range values {
		fields, times := []string{"2026-01-01", "7", "Ulm", "1"}, 1
		if value == "…" {
			times = parse.BufferSize / 10
		}
		for i, name := range names {
			if name == column && times == 1 {
				fields[i] = `"` + value + `"`
			}
		}
		text += strings.Repeat(strings.Join(fields, separator)+"\n", times)
	}
	return text
}

func TestMemoryDecidesOnlyWhatAFileLeavesOpen(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := ordersWithTime(t, "")
	dayFirst := dialects.Dialect{Separator: ",", Dates: schemas.DatesDayFirst}
	german := dialects.Dialect{Separator: ",", Numbers: dialects.NumbersGroupedByPoint}
	point := dialects.Dialect{Separator: ",", Numbers: dialects.NumbersPoint}
	english := dialects.Dialect{Separator: ",", Numbers: dialects.NumbersGroupedByComma}
	western, chinese := dialects.Dialect{Encoding: dialects.EncodingWindows},
		dialects.Dialect{Encoding: dialects.EncodingGBK}
	ja, two := dialects.Dialect{Positive: "ja", Negative: "nein"},
		dialects.Dialect{Positive: "2", Negative: "1"}
	nein := dialects.Dialect{Positive: "nein", Negative: "ja"}
	for _, c := range []struct {
		earlier           dialects.Dialect
		how               readers.CSV
		separator, column string
		values            string // separated by spaces
		last, remembers   string // the last row's value, and part of the new dialect
		err               error
	}{
		{column: "at", values: "21/12/2026", last: "2026-12-21", remembers: "day-first"},
		{column: "at", values: "11.11.2026", last: "2026-11-11"},
		{column: "at", values: "03/12/2026", err: schemas.ErrDates},
		{earlier: dayFirst, column: "at", values: "03/12/2026", last: "2026-12-03"},
		{earlier: dayFirst, column: "at", values: "12/25/2026 03/12/2026", last: "2026-03-12",
			remembers: "day-first (except for one later file: --dates month-first)"},
		{earlier: dayFirst, how: readers.CSV{Dates: schemas.DatesMonthFirst},
			column: "at", values: "03/12/2026", last: "2026-03-12",
			remembers: "day-first (except for one later file: --dates month-first)"},
		{earlier: dayFirst, column: "at", values: "11/11/2026 … 12/25/2026", last: "2026-12-25"},
		{earlier: dayFirst, how: readers.CSV{SkipBad: 9}, column: "at",
			values: "03/12/2026 … 12/25/2026", err: schemas.ErrDates},

		{column: "price", values: "1,5", err: validate.ErrDecimalComma},
		{column: "price", values: "1,249.5", last: "1249.5",
			remembers: dialects.NumbersGroupedByComma},
		{column: "price", values: "1.249,5 1.250", last: "1250",
			remembers: dialects.NumbersGroupedByPoint},
		{earlier: point, column: "price", values: "1,5 1,249", last: "1.249",
			remembers: dialects.NumbersComma},
		{earlier: point, column: "price", values: "$1,249", last: "1249"},
		{earlier: point, column: "price", values: "1,249", err: validate.ErrThousands},
		{earlier: point, column: "price", values: "1,5 2.5", err: validate.ErrDecimalComma},
		{earlier: point, separator: ";", column: "price", values: "1.249",
			err: validate.ErrThousands},
		{earlier: english, column: "price", values: "2.5 1,249", last: "1249"},
		{earlier: english, how: readers.CSV{SkipBad: 9}, column: "price", values: "1,249 … 1,5",
			err: validate.ErrThousands},
		{earlier: german, column: "price", values: "1.249", last: "1249"},
		{earlier: german, column: "price", values: "2.5 1.249", last: "1.249",
			remembers: dialects.NumbersPoint},
		{earlier: german, column: "price", values: "… 2.5 1.249", last: "1.249",
			remembers: dialects.NumbersPoint},
		{earlier: german, separator: "|", column: "price", values: "1.249", last: "1.249"},
		{earlier: german, how: readers.CSV{SkipBad: 9}, column: "price", values: "1.249 … 2.5",
			err: validate.ErrThousands},

		{earlier: western, column: "price", values: "… 5\x80", last: "5", remembers: "1252"},
		{earlier: western, column: "city", values: "… Köln", last: "Köln"},
		{earlier: western, column: "city", values: "Köln … M\xfcnchen", err: validate.ErrEncoding},
		{earlier: chinese, column: "city", values: "\xc9\xcf\xba\xa3", last: "上海"},
		{earlier: chinese, column: "city", values: "\xc5\xae\xd7\xb0", err: validate.ErrEncoding},
		{earlier: chinese, column: "city", values: "上海", err: validate.ErrEncoding},
		{earlier: chinese, column: "city", values: "Café", err: validate.ErrEncoding},

		{earlier: dialects.Dialect{Missing: "-"}, column: "price", values: "-", last: "NaN"},
		{how: readers.CSV{Positive: "ja"}, column: "back", values: "ja nein", last: "0",
			remembers: "ja"},
		{earlier: ja, column: "back", values: "nein nein", last: "0", remembers: "ja"},
		{earlier: ja, column: "back", values: "no yes", last: "1"},
		{earlier: ja, column: "back", values: "jaa", err: validate.ErrLabelWords},
		{earlier: nein, column: "back", values: "Ja Nein", last: "1", remembers: "nein"},
		{earlier: nein, column: "back", values: "ja 1 nein", err: validate.ErrLabelWords},
		{earlier: nein, column: "back", values: "false true", last: "1"},
		{earlier: two, column: "back", values: "2 1", last: "0"},
		{earlier: two, column: "back", values: "1 0 1", last: "1"},
		{earlier: two, how: readers.CSV{SkipBad: 9}, column: "back", values: "… 0",
			err: validate.ErrLabelWords},
	} {
		file := ordersFile(cmp.Or(c.separator, ","), c.column, strings.Fields(c.values)...)
		c.how.Earlier = &c.earlier
		var last schemas.Row
		got, err := c.how.Read(iotest.HalfReader(strings.NewReader(file)), "f", s,
			func(_ int, row schemas.Row) error { last = row; return nil })
		name := fmt.Sprintf("%q after [%v]", c.values, c.earlier)
		if !errors.Is(err, c.err) {
			t.Errorf("%s: error %v, want %v", name, err, c.err)
		}
		if err != nil {
			continue
		}
		at, _ := s.Place(c.column)
		value := fmt.Sprint(last[at])
		switch {
		case c.column == "at":
			value = schemas.StoredTime(last[at]).Format("2006-01-02")
		case c.column == "city" && !math.IsNaN(last[at]):
			value = s.Columns[at].Categories[int(last[at])]
		}
		if value != c.last || !strings.Contains(got.Dialect.String(), c.remembers) {
			t.Errorf("%s: read %s and remembers [%v], want %s and %s", name, value, got.Dialect, c.last,
				c.remembers)
		}
	}
}

func TestALateOrdinaryWordContradictsNoJaAndNein(t *testing.T) {
	t.Parallel()
	file := "at,price,city,back\n" + strings.Repeat("2026-01-01,7,Ulm,nein\n",
		parse.BufferSize/10) + "2026-01-01,7,Ulm,yes\n"
	s, yes := ordersWithTime(t, ""), 0.0
	how := readers.CSV{Earlier: &dialects.Dialect{Positive: "ja", Negative: "nein"}}
	_, err := how.Read(strings.NewReader(file), "f", s,
		func(_ int, row schemas.Row) error { yes += row[s.LabelPlace()]; return nil })
	if err != nil || yes != 1 {
		t.Errorf("%v true labels, error %v", yes, err)
	}
}

func TestJSONNumbersKeepTheirSyntax(t *testing.T) {
	t.Parallel()
	for _, separator := range []string{"", ";"} {
		how := readers.CSV{Earlier: &dialects.Dialect{Separator: separator,
			Numbers: dialects.NumbersGroupedByPoint}}
		var price float64
		got, err := readers.FormatJSONL.Read(strings.NewReader("{\n \"price\": "+
			"1.249,\n \"back\": true\n}\n"), "f", ordersWithTime(t, ""), how,
			func(_ int, row schemas.Row) error { price = row[1]; return nil })
		if err != nil || price != 1.249 || *got.Dialect != *how.Earlier {
			t.Errorf("price %v, remembers [%v], error %v", price, got.Dialect, err)
		}
	}
}

func TestTextsOfAWorkbookAreReadLikeEarlierCSVFiles(t *testing.T) {
	t.Parallel()
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "price", Kind: schemas.Numeric, Max: 1e4}, {Name: "y", Kind: schemas.Category,
			Categories: []string{"1.5", "2.5"}}}}
	s.Complete()
	text := func(v string) string { return `<c t="inlineStr"><is><t>` + v + `</t></is></c>` }
	for _, c := range [][3]string{
		{dialects.NumbersComma, "1,12", "[1.125 1.12]"},
		{dialects.NumbersGroupedByPoint, "1.249", "[1.125 1249]"},
		{dialects.NumbersGroupedByComma, "1,249", "[1.125 1249]"},
		{dialects.NumbersComma, "1.12", "[1.125 1.12]"},
	} {
		const size = `<c><v>1.5</v></c></row>`
		file := datatest.Workbook(t, zip.Store,
			"<row>"+text("price")+text("y")+"</row><row><c><v>1.125</v></c>"+
				size+"<row>"+text(c[1])+size, "", "")
		how := readers.CSV{Earlier: &dialects.Dialect{Separator: ";", Numbers: c[0]}}
		var prices []float64
		got, err := how.Read(bytes.NewReader(file), "f", s,
			func(_ int, row schemas.Row) error { prices = append(prices, row[0]); return nil })
		if err != nil || fmt.Sprint(prices) != c[2] || *got.Dialect != *how.Earlier {
			t.Errorf("%q: read %v, remembers [%v], error %v", c, prices, got.Dialect, err)
		}
	}
}
