package readers_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

func TestIDsInFilesAndRequests(t *testing.T) {
	s := &schemas.Schema{Name: "orders", Unit: "order", Label: "item", Columns: []schemas.Column{
		{Name: "customer", Kind: schemas.ID, Min: 1, Max: schemas.MaxID, Hashed: true},
		{Name: "item", Kind: schemas.ID, Min: 1, Max: 2,
			Categories: []string{"9007199254740993", "77"}},
	}}
	var rows []schemas.Row
	const file = `{"customer" : 9007199254740992,"item":"77.0"}
{"customer":9007199254740993,"item":9007199254740993}
{"customer":"77.0","item":77.0}`
	_, err := readers.FormatJSONL.Read(strings.NewReader(file), "f", s, readers.CSV{AsIs: true},
		func(_ int, row schemas.Row) error {
			rows = append(rows, row)
			return nil
		})
	if err != nil {
		t.Fatal(err)
	}
	asked, err := s.RowsFromInputs(3, func(yield func(string, []any) bool) {
		yield("customer", []any{"9007199254740992", " 9007199254740993 ", "77.0"})
	})
	for i, item := range []float64{2, 1, 2} {
		if err != nil || !datatest.Equal(rows[i], schemas.Row{asked[i][0], item}) {
			t.Errorf("row %d is %v, asked %v, %v", i, rows[i], asked, err)
		}
	}
	ignore := func(int, schemas.Row) error { return nil }
	_, err = readers.ReadJSONL(strings.NewReader(file), "f", s, 0, ignore)
	if !errors.Is(err, validate.ErrRejected) {
		t.Errorf("two spellings without AsIs: %v", err)
	}
	for _, c := range []struct {
		asIs   bool
		stored schemas.Spellings
		want   string // the scored lines
	}{{want: "3"}, {asIs: true, want: "23"},
		{stored: schemas.Spellings{Float: []string{"customer"}}, want: "2"},
		{stored: schemas.Spellings{Mixed: []string{"customer"}}, want: "23"}} {
		got := ""
		skipped, err := readers.FormatCSV.ReadForScoring(strings.NewReader("customer\n77.0\n78\n"), "f", s,
			readers.CSV{AsIs: c.asIs}, &readers.Scoring{Spellings: c.stored},
			func(line int, _ schemas.Row) error {
				got += fmt.Sprint(line)
				return nil
			})
		if got != c.want || strings.Contains(fmt.Sprint(skipped.First), "--as-is") != (got != "23") {
			t.Errorf("%+v: scored the lines %s: %+v, %v", c, got, skipped, err)
		}
	}
}
