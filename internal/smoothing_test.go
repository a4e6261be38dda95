package internal_test

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/smoothing"
)

func TestForecasts(t *testing.T) {
	repeat, week := slices.Repeat[[]float64], []float64{7, 7, 7, 7, 7, 14, 0}
	for name, c := range map[string]struct {
		y, usual        []float64
		lead            int
		want, tolerance float64
	}{
		"a busy weekday":  {repeat(week, 8), nil, 6, 14, 1e-6},
		"a closed day":    {repeat(week, 8), nil, 7, 0, 1e-6},
		"a new item":      {[]float64{3, 3}, []float64{1, 1, 1, 1, 1, 2, 0}, 4, 6, 1e-6},
		"unknown values":  {append(repeat([]float64{5}, 30), math.NaN(), math.NaN()), nil, 1, 5, 1e-6},
		"negative values": {repeat([]float64{-4}, 30), nil, 1, -4, 1e-6},
		"a new level":     {append(repeat([]float64{5}, 90), repeat([]float64{50}, 6)...), nil, 1, 50, 2},
		"a bulk order":    {append(repeat([]float64{4, 6}, 70), 205), nil, 7, 7, 1},
		"a slow item":     {repeat([]float64{0, 0, 1, 0, 0}, 30), nil, 1, .2, .02},
	} {
		var m smoothing.Model
		m.Fit(c.y, 7, c.usual)
		if got := m.At(len(c.y) - 1 + c.lead); !(math.Abs(got-c.want) <= c.tolerance) {
			t.Errorf("%s: forecast %v, want %v ± %v", name, got, c.want, c.tolerance)
		}
	}
}
