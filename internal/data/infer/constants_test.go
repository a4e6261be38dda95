package infer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// withColumns returns 40 till rows with the given columns prepended. %d in values is replaced by a
// day of the month.
func withColumns(names, values string) string {
	rows, _ := datatest.TillRows(1, 40)
	text, day := names+","+datatest.TillHeader, 0
	for row := range strings.Lines(rows) {
		day++
		text += strings.ReplaceAll(values, "%d", fmt.Sprint(10+day%9)) + "," + row
	}
	return text
}

func TestDraftOfOneDayKeepsItsDate(t *testing.T) {
	for _, c := range []struct{ names, values, want string }{
		{"day", "2026-03-04", "day"},
		{"Datum", "21.03.2026", "Datum"},
		{"date", "20260304", "date"},
		{"day", "2026-03-04 00:00:00", "day"},
		{"at,day", "%d:30,2026-03-04", "day"},
		{"day,placed", "2026-03-04,2026-02-%d", "placed"},
		{"exported,day", "2026-03-05,2026-03-04", "day"},
		{"run", "2026-03-04T23:00:00+00:00", ""},
		{"until", "9999-12-31", ""},
		{"x", "20260304", ""},
	} {
		d, err := infer.FromReader(readers.FormatCSV,
			strings.NewReader(withColumns(c.names, c.values)), "f", readers.CSV{})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, column := range d.Schema.Columns {
			if column.Kind == schemas.Time {
				got = column.Name
			}
		}
		if got != c.want {
			t.Errorf("%s with %s: the time is %q, want %q", c.names, c.values, got, c.want)
		}
	}
}

func TestDraftSaysHowToAddConstantColumns(t *testing.T) {
	d, err := infer.FromReader(readers.FormatCSV,
		strings.NewReader(withColumns("holiday,weather", "0,rain")), "f", readers.CSV{})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"holiday", "weather"} {
		if !slices.ContainsFunc(d.Ignored, func(c infer.Ignored) bool {
			return c.Name == name && strings.Contains(c.Why, "pass --keep")
		}) {
			t.Errorf("%s: %+v", name, d.Ignored)
		}
	}
}
