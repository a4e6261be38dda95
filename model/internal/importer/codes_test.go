package importer

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestCodesReachNetworksAsTheirNumbers(t *testing.T) {
	// The graph computes 10·store + tens[store + offset] + price, where tens[i] is 1000·i.
	build := func(offset int64) *sketch {
		s, tens := newSketch(2), ones(9, 1)
		for i := range tens.Floats {
			tens.Floats[i] = float32(1000 * i)
		}
		id := s.op("Cast", s.op("Gather", "x", listOf(1), set{"axis": 1}), set{"to": 7})
		row := s.op("Flatten", s.op("Gather", tens, s.op("Add", id, listOf(offset))))
		weights := ones(2, 1)
		weights.Floats[1] = 10
		s.op("Add", row, s.op("MatMul", "x", weights))
		return s
	}
	statistics := func(store schemas.Column) *schemas.Statistics {
		store.Name = "store"
		s, _ := (&schemas.Schema{Name: "s", Unit: "row", Label: "y", Columns: []schemas.Column{
			{Name: "price", Kind: schemas.Numeric, Max: 9}, store, {Name: "y", Kind: schemas.Boolean},
		}}).WithInputs(schemas.InputsRaw)
		all, err := schemas.NewStatistics(s, schemas.Collect(s, []schemas.Row{{1, 1, 0}, {5, 2, 1}}))
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	stores := statistics(schemas.Column{Kind: schemas.Category, Categories: []string{"7", "2", "5"}})
	r, err := ForSchema(build(1).Graph, stores, "", "store")
	if err != nil {
		t.Fatal(err)
	}
	got, want := predict(t, r, []float32{1, 0, 2, 1, 3, 2}), []float64{8071, 3022, 6053}
	if !(distance(got, want) < 1e-6) {
		t.Errorf("got %v, want %v", got, want)
	}
	_, err = ForSchema(build(2).Graph, stores, "", "store")
	if err == nil ||
		!strings.Contains(err.Error(), `category "7" of column store is outside the embedding table`) {
		t.Errorf("a code beyond the table: %v", err)
	}
	// Hashed ids are accepted, because the model may have been trained on choir's hashes. The CLI
	// warns about them or compares the model's predictions.
	hashed := statistics(schemas.Column{Kind: schemas.ID, Hashed: true, Min: 1, Max: 8})
	if _, err = ForSchema(build(0).Graph, hashed, ""); err != nil {
		t.Errorf("hashed ids: %v", err)
	}
}
