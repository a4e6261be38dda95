package readers_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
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
			want: "serial date"},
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
		if s.Grow = c.grow; c.grow {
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
