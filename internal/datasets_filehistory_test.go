package internal_test

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
)

func TestLaterFileSeesOnlyFinalLabelsOfItsNode(t *testing.T) {
	s := schemas.WithHistoryColumns(&schemas.Schema{Label: "y", LabelDelay: "5d",
		History: &schemas.History{By: []string{schemas.NodeEntity}},
		Columns: []schemas.Column{{Name: "at", Kind: schemas.Time}, {Name: "y", Kind: schemas.Boolean}}})
	row := func(day, label float64) schemas.Row {
		r := slices.Repeat(schemas.Row{math.NaN()}, s.Values())
		r[0], r[1] = 1.7e9+day*86400, label
		return r
	}
	var h datasets.FileHistory
	train := []schemas.Row{row(0, 1), row(1, 0), row(10, 1), row(20, 0)}
	waiting, err := h.Fill(s, "train", train, []string{"a", "b", "a", "a"})
	if err != nil || slices.IndexFunc(train, waiting) != 3 {
		t.Fatalf("want only the newest row to wait; error %v", err)
	}
	test := []schemas.Row{row(40, 0), row(50, 0)}
	if _, err := h.Fill(s, "test", test, []string{"a", "a"}); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]float64{"node_rows_all": 3, "node_mean_all": 1} {
		if at, _ := s.Place(name); test[0][at] != want {
			t.Errorf("%s is %v, want %v", name, test[0][at], want)
		}
	}
}
