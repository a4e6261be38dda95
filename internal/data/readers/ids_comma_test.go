package readers_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
)

func TestDecimalCommaIDsAreFoldedEverywhere(t *testing.T) {
	for _, column := range []string{`"kind":"key","key":true`, `"kind":"key","group":true`,
		`"kind":"id","hashed":true,"owner":true,"min":1,"max":1e15`,
		`"kind":"id","hashed":true,"min":1,"max":100000`,
		`"kind":"id","min":1,"max":2,"categories":["5","77"]`} {
		s := datatest.SchemaOf(t, `{"name":"s","unit":"u","label":"y","foldIds":true,"columns":[
			{"name":"x",`+column+`},{"name":"z","kind":"boolean"},{"name":"y","kind":"boolean"}]}`)
		var values []float64
		_, err := readers.CSV{}.Read(strings.NewReader("x;z;y\n77;1;1\n77,0;1;0\n"), "f", s,
			func(_ int, row schemas.Row) error {
				values = append(values, row[0])
				return nil
			})
		if err != nil || values[0] != values[1] {
			t.Fatalf("%s: a file gives %v, %v", column, values, err)
		}
		if len(scoring.IdentifierColumns(s)) > 0 {
			_, rows := scoring.Identifiers{"x": {"77,0"}}.Rows(s, 1)
			if rows[0][0] != values[0] {
				t.Errorf("%s: a scored file gives %v, want %v", column, rows[0][0], values[0])
			}
			continue
		}
		rows, err := s.RowsFromInputs(1, maps.All(map[string][]any{"x": {"77,0"}}))
		if err != nil || rows[0][0] != values[0] {
			t.Errorf("%s: a request gives %v, %v", column, rows, err)
		}
	}
}

func TestWithoutFraction(t *testing.T) {
	got := ""
	for id := range strings.FieldsSeq("77,0 -7,00 7,0000 77,000 77,10 77, ,0 a7,0 1,7,0") {
		got += fmt.Sprint(schemas.WithoutFraction(id), " ")
	}
	if want := "77 -7 7 77,000 77,10 77, ,0 a7,0 1,7,0 "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
