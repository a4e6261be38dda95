package personal

import (
	"encoding/json"
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// below keeps the rows of a world with one number whose category is below the limit.
func below(limit float64, rows []schemas.Row) []schemas.Row {
	return slices.DeleteFunc(rows, func(r schemas.Row) bool { return r[1] >= limit })
}

// The node has many rows of category 0 and one of category 1. The release also knows category 2.
// Nobody has category 3.
func TestUnfamiliarCategoriesGetTheSharedPrediction(t *testing.T) {
	for kind, outputs := range map[string]int{yesOrNo: 1, number: model.WindowOutputs, classes: 3} {
		w := newWorld(t, 1, 1, outputs, kind)
		s := w.release.Schema
		stats, err := schemas.NewStatistics(s, schemas.Collect(s, below(3, w.rows(400, usual))))
		must(t, err)
		w.release.Statistics = stats
		training := append(below(1, w.rows(800, opposite)), schemas.Row{0, 1, 0})
		trained := w.adapt(t, training, below(1, w.rows(300, opposite)))
		if kind == number {
			trained.Served.Interval.Scale = 2
		}
		saved, err := json.Marshal(trained)
		must(t, err)
		var m Model
		must(t, json.Unmarshal(saved, &m))
		check := func(retrain bool, unfamiliar ...float64) {
			t.Helper()
			if m.Upgrade(w.release) != retrain {
				t.Errorf("%s: want retraining: %v", kind, retrain)
			}
			for _, category := range []float64{0, 1, 2, 3, math.NaN()} {
				rows := []schemas.Row{{1, category, 0}}
				shared, _ := Predict(w.release, w, rows, nil)
				own, _ := Predict(w.release, w, rows, m.Adjust)
				if slices.Equal(own, shared) != slices.Contains(unfamiliar, category) {
					t.Errorf("%s, category %v: personal %v, shared %v", kind, category, own, shared)
				}
			}
		}
		check(false, 2)
		m.Columns[1].Unfamiliar = nil // as an earlier version saved it
		check(true, 1, 2)
	}
}

func TestUnfamiliarRowsDoNotSelectTheBlend(t *testing.T) {
	w := newWorld(t, 1, 1, 1, number)
	training, validation := below(3, w.rows(300, opposite)), below(3, w.rows(100, opposite))
	want := w.adapt(t, training, validation).Served
	for _, row := range w.rows(300, usual) {
		validation = append(validation, schemas.Row{row[0], 3, row[2]})
	}
	if got := w.adapt(t, training, validation).Served; got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestOnlyNetworksKnowListedIDs(t *testing.T) {
	s := &schemas.Schema{Columns: []schemas.Column{
		{Name: "item", Kind: schemas.ID, Categories: []string{"a", "b"}}}}
	for inputs, want := range map[string]valueSet{"standard": {0b110}, "tail-bins": nil} {
		view, err := s.WithInputs(inputs)
		must(t, err)
		if got := knownValues(&model.Model{Schema: view})[0]; !slices.Equal(got, want) {
			t.Errorf("%s: %b, want %b", inputs, got, want)
		}
	}
}
