package readers_test

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestIDsInFilesAndRequests(t *testing.T) {
	s := &schemas.Schema{Name: "orders", Unit: "order", Label: "item", Columns: []schemas.Column{
		{Name: "customer", Kind: schemas.ID, Min: 1, Max: schemas.MaxID, Hashed: true},
		{Name: "item", Kind: schemas.ID, Min: 1, Max: 2,
			Categories: []string{"9007199254740993", "77"}},
	}}
	var rows []schemas.Row
	skipped, err := readers.ReadJSONL(strings.NewReader(`{"customer" : 9007199254740992,"item":"77.0"}
{"customer":9007199254740993,"item":9007199254740993}
{"customer":"77.0","item":77.0}`), "f", s, 0, func(_ int, row schemas.Row) error {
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
	if !strings.Contains(fmt.Sprintf("%#v", skipped), "will not match the same id") {
		t.Errorf("no warning of 77.0: %#v", skipped)
	}
}
