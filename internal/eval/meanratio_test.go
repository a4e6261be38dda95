package eval

import (
	"math"
	"testing"

	"choir.example/internal/data/schemas"
)

// The labels are 0, 0, 0 and 1. The outputs equal the second row's label twice and the last row's
// label twice.
func TestRatioOfEachKindOfLabel(t *testing.T) {
	for column, want := range map[string]float64{
		`"kind":"boolean"`:                         2 * (.5 + 1/(1+math.Exp(-1))), // as logits
		`"kind":"numeric","max":9`:                 2,
		`"kind":"numeric","min":-9,"max":9`:        0,
		`"kind":"category","categories":["a","b"]`: 0,
	} {
		s, err := schemas.ParseSchema([]byte(`{"name":"s","unit":"row","label":"y","columns":[
			{"name":"x","kind":"boolean"},{"name":"y",` + column + `}]}`))
		if err != nil {
			t.Fatal(err)
		}
		rows := []schemas.Row{{0, 0}, {0, 0}, {0, 0}, {0, 1}}
		stats, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
		if err != nil {
			t.Fatal(err)
		}
		_, y := stats.Matrix(rows)
		got, ok := MeanRatio(stats, []float32{y[1], y[1], y[3], y[3]}, y)
		if ok != (want > 0) || ok && math.Abs(got-want) > 1e-4 {
			t.Errorf("%s: %v, %v; want %v", column, got, ok, want)
		}
	}
}
