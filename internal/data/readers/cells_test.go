package readers_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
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
	s.Columns[0].Max = 2
	for text, want := range map[string]float64{"1.5%": 1.5, "2%": 2, "2.5%": 2} {
		if x, err := requested(s, text); x != want || err != nil {
			t.Errorf("a column of small percentages reads %s as %v, %v", text, x, err)
		}
	}
	if _, err := requested(s, "9%"); !strings.Contains(fmt.Sprint(err), "only if the training data") {
		t.Errorf("the advice must not assume fractions: %v", err)
	}
}

func TestRequestsThatLackAPercentSignAreRefused(t *testing.T) {
	s := cellSchema(t, "", `{"name":"x","kind":"numeric","max":0.3,"percent":true}`)
	for text, refused := range map[string]bool{"10": true, "2": true, "0.9": false, "1000%": false} {
		x, err := requested(s, text)
		if (err != nil) != refused || err == nil && x != .3 {
			t.Errorf("a request for %s gives %v, %v", text, x, err)
		}
		parser, scored := readers.NewParser(readers.CSV{}).ForScoring(&parse.Scoring{
			Unknown: func(string, string, string) {}}, s)
		parser.Decoding = &parse.Decoding{}
		valid := false
		_, err = parser.ReadTable(strings.NewReader("x\n"+text+"\n"), "f", scored,
			func(int, schemas.Row) error { valid = true; return nil })
		if valid == refused {
			t.Errorf("a scored file with %s: valid %v, %v", text, valid, err)
		}
	}
}

func TestPercentagesThatLostTheirSignAreRefused(t *testing.T) {
	s := cellSchema(t, `"grow":true,`, `{"name":"x","kind":"numeric","max":1,"percent":true}`)
	for _, c := range []struct {
		stored  float64
		cells   string
		refused bool
	}{
		{0, "10% 20% 15", true}, {0, "5 70%", true}, {0, "0% 10", true}, {0, "10 20", true},
		{0, "80% 150% 90", true}, {0, "0.5% 1.8% 0.7 0.9", true}, {.2, "10", true}, {.01, "0.5", true},
		{0, "10% 20% 0.15 0 1", false}, {0, "95% 1.05", false}, {0, "80% 250% 3", false},
		{0, "1% 0.01 0.02 0.5", false}, {0, "10% 900%", false}, {.2, "0.1 0.9", false}, {4, "5", false},
	} {
		past := &validate.History{}
		past.StartImport(validate.Note{})
		past.Number(c.stored, 0)
		how := readers.CSV{Growth: growth.New(s),
			Review: &validate.Review{Past: map[string]*validate.History{"x": past}}}
		text := "x,y\n" + strings.ReplaceAll(c.cells, " ", ",1\n") + ",1\n"
		_, err := datatest.RowsOf(strings.NewReader(text), s, how)
		if errors.Is(err, validate.ErrRejected) != c.refused || err != nil && !c.refused {
			t.Errorf("%s after %v: %v", c.cells, c.stored, err)
		}
	}
}

func TestAnErrorCellIsNoAnswer(t *testing.T) {
	for label, want := range map[string]string{
		`"filled":true`:                 "[1 0 0]",
		`"oneOf":["RF"]`:                "[1]",
		`"oneOf":["RF"],"noneOf":["-"]`: "[1]",
	} {
		s := datatest.SchemaOf(t, `{"name":"t","unit":"row","label":"y","grow":true,"columns":[
			{"name":"x","kind":"boolean"},{"name":"y","kind":"boolean","required":true,`+label+`}]}`)
		var got []float64
		_, err := readers.CSV{}.Read(strings.NewReader("x,y\n1,RF\n1,#REF!\n1,\n1,#N/A\n1,#WERT!\n"),
			"f", s, func(_ int, row schemas.Row) error { got = append(got, row[1]); return nil })
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, %v", label, got, err)
		}
		if row, err := s.WithLabel(schemas.Row{1, 1}, "#REF!"); err == nil {
			t.Errorf("%s: feedback is stored as %v", label, row)
		}
	}
	s := cellSchema(t, "", `{"name":"x","kind":"boolean","filled":true}`)
	if x, err := requested(s, "#REF!"); !math.IsNaN(x) || err != nil {
		t.Errorf("an input is %v, %v", x, err)
	}
	for _, c := range []schemas.Column{{}, {Filled: true}, {OneOf: []string{"void"}}} {
		c.Kind, c.Cancelled = schemas.Boolean, true
		x := make([]float64, 1)
		if schemas.FromText(&c, "#REF!", x) == nil || schemas.FromText(&c, "#N/A", x) != nil {
			t.Errorf("%+v must refuse #REF!, and only that", c)
		}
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
