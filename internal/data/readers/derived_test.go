package readers_test

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// firstValues returns the first value of each row of a file.
func firstValues(s *schemas.Schema, text string, how readers.CSV) (values []float64, err error) {
	_, err = readers.Format("").Read(strings.NewReader(text), "f", s, how,
		func(_ int, row schemas.Row) error {
			values = append(values, row[0])
			return nil
		})
	return values, err
}

func TestDerivedValuesAreTheSameOnEveryPath(t *testing.T) {
	for _, c := range datatest.DerivedCases() {
		cell := fmt.Sprint(c.Cell)
		if x, ok := c.Cell.(float64); ok {
			cell = strconv.FormatFloat(x, 'f', -1, 64)
		}
		check := func(path string, got []float64, err error) {
			t.Helper()
			if err != nil || !datatest.Equal(got, schemas.Row{c.Want}) {
				t.Errorf("%s: %#v from %q: got %v, %v; want %v", path, c.Cell, c.Start, got, err, c.Want)
			}
		}
		csv := fmt.Sprintf("x,n,at,y\n%s,1,%s,true\n", cell, c.Start)
		value, _ := json.Marshal(c.Cell)
		files := map[string]string{"csv": csv, "xlsx": asWorkbook(t, csv),
			"json": fmt.Sprintf(`{"x":%s,"n":1,"at":%q,"y":true}`, value, c.Start)}
		input, label := c.Schema(t, false), c.Schema(t, true)
		for format, text := range files {
			got, err := firstValues(input, text, readers.CSV{})
			check(format+" input", got, err)

			growing := *label
			growing.Grow = true
			got, err = firstValues(&growing, text,
				readers.CSV{Unlabelled: true, Growth: growth.New(&growing)})
			check(format+" label", got, err)

			var plain strings.Builder
			if _, _, err = readers.Format("").Plain(strings.NewReader(text), "f", input, readers.CSV{},
				&plain); err == nil {
				got, err = firstValues(input, plain.String(), readers.CSV{})
			}
			check(format+" sent to a node", got, err)

			got = nil
			_, err = readers.Format("").ReadForScoring(strings.NewReader(text), "f", input,
				readers.CSV{}, &readers.Scoring{}, func(_ int, row schemas.Row) error {
					got = append(got, row[0])
					return nil
				})
			check(format+" scored", got, err)
		}

		typed := schemas.Values{Texts: []string{cell}}
		switch v := c.Cell.(type) {
		case bool:
			typed = schemas.Values{Booleans: []bool{v}}
		case float64:
			typed = schemas.Values{Numbers: []float64{v}}
		}
		var row schemas.Row
		for _, x := range []schemas.Values{typed, {Mixed: []any{c.Cell}}} {
			rows, err := input.ReadInputs(1, func(yield func(string, *schemas.Values) bool) {
				_ = yield("x", &x) && yield("at", &schemas.Values{Texts: []string{c.Start}})
			}, nil, &schemas.RowBuffer{})
			if err != nil {
				t.Fatalf("request with %#v: %v", c.Cell, err)
			}
			row = rows[0]
			check("request", row[:1], nil)
		}

		row[0] = math.NaN()
		labelled, err := label.WithLabel(row, c.Cell)
		if !math.IsNaN(c.Want) {
			check("feedback", labelled[:min(1, len(labelled))], err)
		} else if err == nil {
			t.Errorf("feedback: %#v was accepted as %v", c.Cell, labelled[0])
		}
	}
}

func derivedLabel(t *testing.T, c schemas.Column) *schemas.Schema {
	return datatest.Derived{Column: c}.Schema(t, true)
}

func TestDerivedColumnsInFiles(t *testing.T) {
	days := schemas.Column{Since: "at", Max: 60}
	status, filled := schemas.Column{OneOf: []string{"A", "B"}}, schemas.Column{Filled: true}
	const header = "x,n,at,y\n"
	for _, c := range []struct {
		name   string
		column schemas.Column
		grow   bool
		how    readers.CSV
		text   string
		want   string // the values, or a part of the error
	}{
		{name: "the end reveals the date order", column: days,
			text: header + "21/04/2026,1,03/04/2026,1\n", want: "[18]"},
		{name: "an earlier end reveals the date order in JSON", column: days,
			text: `{"at":"04/04/2026","x":"21/04/2026"} ` + "\n" + `{"at":"03/05/2026","x":"05/05/2026"}`,
			want: "[17 2]"},
		{name: "ambiguous end", column: days, text: header + "05/04/2026,1,2026-04-03,1\n",
			want: "ambiguous"},
		{name: "the file's zone", column: days, how: readers.CSV{Zone: "+06:00"},
			text: header + "2026-03-04,1,2026-03-01T00:00Z,1\n2026-03-04,1,2026-03-01,1\n",
			want: "[2.75 3]"},
		{name: "decimal comma", column: days, how: readers.CSV{DecimalComma: true},
			text: "x;n;at;y\n2,5;1;21.04.2026;1\n23.04.2026;1;21.04.2026;1\n", want: "[2.5 2]"},
		{name: "custom missing word", column: days, how: readers.CSV{Missing: "open"}, grow: true,
			text: header + "open,1,2026-03-01,1\n2026-03-02,1,2026-03-01,1\n", want: "[1]"},
		{name: "out of range", column: days, text: header + "2026-06-01,1,2026-03-01,1\n",
			want: "92 is outside"},
		{name: "the range grows", column: days, grow: true,
			text: header + "2026-06-01,1,2026-03-01,1\n", want: "[92]"},
		{name: "not a date", column: days, text: header + "soon,1,2026-03-01,1\n", want: "neither a time"},
		{name: "a time of day", column: days, text: header + "10:30,1,2026-03-01,1\n",
			want: "only one of them has a date"},
		{name: "serial date", column: days, grow: true, text: header + "46085,1,2026-03-01,1\n",
			want: "[3]"},
		{name: "serial date, in hours", column: schemas.Column{Since: "at", Duration: "hours", Max: 99},
			text: header + "46083.5,1,2026-03-01,1\n40,1,2026-03-01,1\n", want: "[36 40]"},
		{name: "months", column: schemas.Column{Duration: "days", Max: 60},
			text: header + "1 mon 2 days,1,,1\n", want: "without months or years"},
		{name: "consistent positive", column: status, how: readers.CSV{Positive: "b,A"},
			text: header + "A,1,,1\nC,1,,1\nD,1,,1\n", want: "[1 0 0]"},
		{name: "other positive", column: status, how: readers.CSV{Positive: "A"},
			text: header + "A,1,,1\n", want: "omit --positive"},
		{name: "absent column", column: filled, grow: true, text: "n,at,y\n1,,1\n", want: "is missing"},
		{name: "absent unlabelled column", column: filled, how: readers.CSV{Unlabelled: true},
			text: "n,at,y\n1,,1\n", want: "[NaN]"},
		{name: "absent key", column: filled, text: `{"n":1}`, want: "write null"},
		{name: "absent key and null", column: filled, how: readers.CSV{Unlabelled: true},
			text: `{"n":1}` + "\n" + `{"n":1,"x":null}`, want: "[NaN 0]"},
		{name: "absent key in a growing table", column: filled, grow: true,
			text: `{"n":1}` + "\n" + `{"n":1,"x":"today"}`, want: "[1]"},
	} {
		s := derivedLabel(t, c.column)
		s.Grow = c.grow
		if c.grow {
			c.how.Growth = growth.New(s)
		}
		values, err := firstValues(s, c.text, c.how)
		got := fmt.Sprint(values)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s; want %s", c.name, got, c.want)
		}
	}
}

func TestFeedbackThatWouldBeMisreadIsRejected(t *testing.T) {
	nan := math.NaN()
	for _, c := range []struct {
		column  schemas.Column
		outcome any
		want    string
	}{
		{schemas.Column{OneOf: []string{"Returned"}}, "yes", "ambiguous"},
		{schemas.Column{OneOf: []string{"Returned"}}, 1.0, "ambiguous"},
		{schemas.Column{Since: "at", Max: 9}, "2026-03-04", "had no input at"},
		{schemas.Column{Since: "at", Max: 9}, "03/04/2026", "write the year first"},
	} {
		s, row := derivedLabel(t, c.column), schemas.Row{nan, 1, nan, 1}
		_, err := s.WithLabel(row, c.outcome)
		s.Grow = true
		for _, err := range []error{err, growth.New(s).Set(row, "x", c.outcome)} {
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v: got %v; want %s", c.outcome, err, c.want)
			}
		}
	}
}

func TestDerivedColumnsOfTypedCells(t *testing.T) {
	s := &schemas.Schema{Name: "s", Unit: "u", Label: "y", Columns: []schemas.Column{
		{Name: "local", Since: "at", Max: 9}, {Name: "day", Since: "at", Max: 9},
		{Name: "instant", Since: "at", Max: 9}, {Name: "cancelled", Filled: true},
		{Name: "refund", Filled: true}, {Name: "rating", OneOf: []string{"4", "5"}},
		{Name: "paid", OneOf: []string{"false"}}, {Name: "at", Kind: schemas.Time}}}
	for i := range s.Columns {
		s.Columns[i].Inherit = true
	}
	s.Columns = append(s.Columns, schemas.Column{Name: "order", Group: true},
		schemas.Column{Name: "y", Kind: schemas.Boolean})
	s.Complete()
	file, err := os.Open("testdata/typed/derived.parquet")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	rows, err := datatest.RowsOf(file, s, readers.CSV{})
	got := ""
	for _, row := range rows {
		got += fmt.Sprint(row[:7])
	}
	if got != "[2.5 2.5 2.5 1 1 1 1][2.5 2.5 2.5 1 1 1 1][NaN NaN NaN 0 0 0 0]" || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestTypedDurations(t *testing.T) {
	read := func(file string, c schemas.Column, ignore ...string) (string, error) {
		s := &schemas.Schema{Name: "s", Unit: "u", Label: "y", Columns: []schemas.Column{c,
			{Name: "y", Kind: schemas.Boolean}}, Ignore: ignore}
		s.Complete()
		values, err := firstValues(s, file, readers.CSV{AsIs: true})
		return fmt.Sprint(values), err
	}
	load := func(name string) string {
		file, err := os.ReadFile("testdata/typed/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(file)
	}
	const want = "[1.5 26.5 0 NaN]"
	names := []string{"s", "ms", "us", "ns", "time"}
	for i, name := range names {
		got, err := read(load("durations.parquet"), schemas.Column{Name: name, Duration: "hours", Max: 99},
			slices.Delete(slices.Clone(names), i, i+1)...)
		if got != want || err != nil {
			t.Errorf("%s: got %s, %v", name, got, err)
		}
	}
	got, err := read(load("durations.parquet"), schemas.Column{Name: "s", Kind: schemas.Numeric,
		Max: 1e6}, names[1:]...)
	if got != "[5400 95400 0 NaN]" || err != nil {
		t.Errorf("an ordinary column: got %s, %v", got, err)
	}
	got, err = read(load("durations-duckdb.parquet"),
		schemas.Column{Name: "span", Duration: "hours", Max: 99})
	if got != want || err == nil || !strings.Contains(err.Error(), "without months or years") {
		t.Errorf("intervals: got %s, %v", got, err)
	}

	rows := `<row><c t="str"><v>x</v></c><c t="str"><v>y</v></c></row>`
	for style, days := range []string{"3", "1.1041666666666667", "0.0625", "0.0625"} {
		rows += fmt.Sprintf(`<row><c s="%d"><v>%s</v></c><c><v>1</v></c></row>`, style, days)
	}
	book := string(datatest.Workbook(t, 0, rows, "", `<numFmts><numFmt numFmtId="200" `+
		`formatCode="[h]:mm"/></numFmts><cellXfs><xf numFmtId="0"/><xf numFmtId="46"/>`+
		`<xf numFmtId="200"/><xf numFmtId="21"/></cellXfs>`))
	if got, err := read(book, schemas.Column{Name: "x", Duration: "hours", Max: 99}); err != nil ||
		got != "[3 26.5 1.5 1.5]" {
		t.Errorf("workbook: got %s, %v", got, err)
	}
}

func TestDerivedLabelIgnoresSavedLabelWords(t *testing.T) {
	how := readers.CSV{Earlier: &dialects.Dialect{Positive: "B", Negative: "A"}}
	got, err := firstValues(derivedLabel(t, schemas.Column{OneOf: []string{"A"}}),
		"x,n,at,y\nA,1,,1\nB,1,,1\nC,1,,1\n", how)
	if fmt.Sprint(got) != "[1 0 0]" || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestFullWidthCategories(t *testing.T) {
	for width, want := range map[bool]string{true: "[1 1 1]", false: "[1 2 2]"} {
		s := datatest.Derived{Column: schemas.Column{Kind: schemas.Category,
			Categories: []string{"basic", "VIP"}}}.Schema(t, false)
		s.Grow, s.FoldWidth = true, width
		const file = "x,n,at,y\nVIP,1,,1\nＶＩＰ,1,,1\nｖｉｐ,1,,1\n"
		got, err := firstValues(s, file, readers.CSV{Growth: growth.New(s)})
		if fmt.Sprint(got) != want || err != nil {
			t.Errorf("import with foldWidth %v: got %v, %v", width, got, err)
		}
		job := s.WithoutKeys()
		if got, _ = firstValues(job, file, readers.CSV{}); job.FoldWidth || (got[2] == 1) != width {
			t.Errorf("job with foldWidth %v: got %v from %s", width, got, job.Encode())
		}
		_, err = readers.Format("").ReadForScoring(strings.NewReader(file), "f", s, readers.CSV{},
			&readers.Scoring{Unknown: func(_, _, _ string) {}}, func(_ int, row schemas.Row) error {
				got[0] = row[0]
				return nil
			})
		if (got[0] == 1) != width || err != nil {
			t.Errorf("scoring with foldWidth %v: got %v, %v", width, got[0], err)
		}
	}
}
