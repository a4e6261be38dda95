package readers_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// cellSchema returns a schema with the given columns, followed by the label y.
func cellSchema(t *testing.T, keys, columns string) *schemas.Schema {
	return datatest.SchemaOf(t, `{"name":"t","unit":"row","label":"y",`+keys+`"columns":[`+columns+
		`,{"name":"y","kind":"boolean"}]}`)
}

// requested returns the first value of the row that a request with the input x gives.
func requested(s *schemas.Schema, x string) (float64, error) {
	rows, err := s.ReadInputs(1, func(yield func(string, *schemas.Values) bool) {
		yield("x", &schemas.Values{Texts: []string{x}})
	}, func(string, int, string, string) {}, &schemas.RowBuffer{})
	if err != nil {
		return 0, err
	}
	return rows[0][0], nil
}

func TestPercentagesAreFractions(t *testing.T) {
	s := cellSchema(t, "", `{"name":"x","kind":"numeric","max":1,"percent":true}`)
	rows, err := datatest.RowsOf(strings.NewReader("x,y\n1.1%,1\n0.011,0\n1.1 ％,1\n"), s,
		readers.CSV{})
	if err != nil || len(rows) != 3 || rows[0][0] != .011 || rows[1][0] != .011 || rows[2][0] != .011 {
		t.Errorf("got %v, %v", rows, err)
	}
	if x, err := requested(s, "50%"); x != .5 || err != nil {
		t.Errorf("a request for 50%% gives %v, %v", x, err)
	}
}

func TestSchemasWithoutPercentKeepTheirScale(t *testing.T) {
	s := cellSchema(t, "", `{"name":"x","kind":"numeric","max":60}`)
	if x, err := requested(s, "50%"); x != 50 || err != nil {
		t.Errorf("a request for 50%% gives %v, %v", x, err)
	}
	scaled := s.Columns[0]
	scaled.Percent = true
	if scaled.Alike(&s.Columns[0]) || scaled.Covers(&s.Columns[0]) {
		t.Error("a job or a new schema may change the scale of a table")
	}
	s.Columns[0].Max = 1
	if x, err := requested(s, "50%"); err == nil {
		t.Errorf("a column of fractions reads 50%% as %v", x)
	}
}

func TestASecondSheetIsNoUnknownFileType(t *testing.T) {
	s := cellSchema(t, "", `{"name":"x","kind":"boolean"}`)
	_, err := datatest.RowsOf(bytes.NewReader(sample(t, "sheets.xlsx")), s, readers.CSV{})
	if !errors.Is(err, validate.ErrSheet) || errors.Is(err, validate.ErrOtherFile) {
		t.Errorf("got %v", err)
	}
}

func TestSpellingsOfAnID(t *testing.T) {
	for _, c := range []struct{ column, id, other string }{
		{`"kind":"id","hashed":true,"min":1,"max":1e6`, "77", "77.0"},
		{`"kind":"id","hashed":true,"owner":true,"min":1,"max":1e15`, "77", "77.0"},
		{`"kind":"key","entity":true`, "oat milk", "oat \u00a0milk"},
	} {
		for _, folds := range []bool{true, false} {
			s := cellSchema(t, "", `{"name":"x",`+c.column+`},{"name":"z","kind":"boolean"}`)
			s.FoldIDs = folds
			rows, err := datatest.RowsOf(strings.NewReader("x,z,y\n"+c.id+",1,1\n"+c.other+",1,1\n"), s,
				readers.CSV{AsIs: !folds})
			if err != nil {
				t.Fatal(err)
			}
			if x, _ := requested(s, c.other); (rows[0][0] == rows[1][0]) != folds || x != rows[1][0] {
				t.Errorf("%s, foldIds %v: rows %v, request %v", c.column, folds, rows, x)
			}
		}
	}
}
