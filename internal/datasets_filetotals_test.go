package internal_test

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
)

func TestFilesYieldTheirOwnTotals(t *testing.T) {
	s := schemas.WithHistoryColumns(&schemas.Schema{Label: "y",
		History: &schemas.History{By: []string{"item"}, Horizon: "1d", Step: "1d", Totals: true},
		Columns: []schemas.Column{{Name: "y", Kind: schemas.Numeric, Max: 10},
			{Name: "at", Kind: schemas.Time}, {Name: "item", Kind: schemas.Key, Entity: true, Keep: true}}})
	type file []struct{ item, day, y float64 }
	read := func(f file) (rows []schemas.Row) {
		for _, line := range f {
			row := slices.Repeat(schemas.Row{math.NaN()}, s.Values())
			copy(row, []float64{line.y, (19000 + line.day) * 86400, line.item, line.item})
			rows = append(rows, row)
		}
		return rows
	}
	expect := func(name string, rows []schemas.Row, err error, want ...float64) {
		var got []float64
		for _, row := range rows {
			got = append(got, row[0])
		}
		if err != nil || !slices.Equal(got, want) || datasets.LackHistory(s, rows) {
			t.Errorf("%s: totals %v, want %v with features; error %v", name, got, want, err)
		}
	}
	train := file{{1, 0, 1}, {1, 1, 5}, {1, 1, -3}, {1, 3, 9}, {1, 3, 9}, {1, 4, 4}}
	for name, c := range map[string]struct {
		test file
		want []float64
	}{
		"later":       {file{{1, 5, 7}, {1, 7, -1}, {1, 9, math.NaN()}}, []float64{7, 0, 0}},
		"overlapping": {file{{1, 4, 4}, {1, 6, 1}}, []float64{4, 0, 1}},
		"other item":  {file{{2, 0, 1}, {2, 2, 6}}, []float64{0, 6}},
		"unsold item": {file{{2, 5, 1}}, []float64{0}},
	} {
		var h datasets.FileHistory
		rows, _, err := h.Sum(s, "train", read(train), nil)
		expect("train", rows, err, 2, 0, 10, 4)
		rows, _, err = h.Sum(s, "test", read(c.test), nil)
		expect(name, rows, err, c.want...)
	}
	rows, sources, err := new(datasets.FileHistory).Sum(s, "f", read(train),
		[]string{"a", "a", "b", "b", "b", "b"})
	expect("two nodes, one without sales on the last days", rows, err, 5, 0, 0, 0, 0, 10, 4)
	if !slices.Equal(sources, []int{0, 0, 0, 0, 2, 2, 2}) {
		t.Errorf("sources %v", sources)
	}
	rows = read(train)
	for _, name := range []string{"one row for each line", "a file with features"} {
		_, err = new(datasets.FileHistory).Fill(s, "f", rows, nil)
		expect(name, rows, err, 1, 2, 2, 10, 10, 4)
	}
}
