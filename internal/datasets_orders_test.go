package internal_test

import (
	"math"
	"strings"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
)

// orderLines returns three lines for each of 100 orders, one order a day in 2020.
func orderLines() (s *schemas.Schema, rows []schemas.Row) {
	s = &schemas.Schema{Label: "y", LabelDelay: "30d", Columns: []schemas.Column{
		{Name: "order", Kind: schemas.Key, Group: true}, {Name: "at", Kind: schemas.Time},
		{Name: "y", Kind: schemas.Boolean}}}
	for i := range 300 {
		order := float64(i % 100)
		rows = append(rows, schemas.Row{order, 0, 1577836800 + 86400*order, float64(i % 2)})
	}
	return s, rows
}

func TestSplitKeepsGroupsTogether(t *testing.T) {
	s, rows := orderLines()
	for range 10 {
		rows = append(rows, schemas.Row{math.NaN(), math.NaN(), 0, 1})
	}
	p, splitOf := datasets.Split(s, rows, 1), map[float64]int{}
	for split, part := range [][]schemas.Row{p.Train, p.Validation, p.Held} {
		for _, row := range part {
			if other, known := splitOf[row[0]]; known && other != split {
				t.Fatalf("order %v is in two splits", row[0])
			}
			splitOf[row[0]] = split
		}
	}
	if n := len(p.Train); n < 200 || n > 230 || n+len(p.Validation)+len(p.Held) != 310 {
		t.Errorf("%d, %d and %d rows", n, len(p.Validation), len(p.Held))
	}
}

func TestImmatureRows(t *testing.T) {
	s, rows := orderLines()
	rows = append(rows, schemas.Row{100, 0, 7258118400, 1}) // a mistyped year, 2200
	rows, warning, err := datasets.Mature(s, "f", rows, datasets.RowTime(s))
	if err != nil || len(rows) != 210 || !strings.Contains(warning[0], "91 rows") {
		t.Errorf("%d rows remain; %s, %v", len(rows), warning, err)
	}
	if _, _, err := datasets.Mature(s, "f", rows[:20], datasets.RowTime(s)); err == nil {
		t.Error("no error for a file that covers 20 days")
	}
}
