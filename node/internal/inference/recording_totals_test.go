package inference

import (
	"slices"
	"testing"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/predict/forecast"
)

// The log's shared values leave the node as live metrics, so they must not depend on its weights.
func TestLogOfTotalsKeepsTheFixedMix(t *testing.T) {
	s := answeringServer(t)
	useForecast(t, s, teaLines)
	m, _ := s.Model("toy")
	row := slices.Repeat(schemas.Row{1}, m.Schema.Values())
	r := recording{inputs: []schemas.Row{row},
		scorer: scorecard.Scorer{Stats: m.Statistics, Outputs: 1}}
	r.By = m
	r.Schema = m.Schema
	r.Entries = make([]predictionlog.Entry, 1)
	want := []float32{9}
	forecast.Public(m)(r.inputs, want)
	r.adjust([]float32{9}, func(outputs []float32) { outputs[0]++ })
	e := r.Entries[0]
	if want[0] == 9 || e.Shared[0] != m.Statistics.Value(want[0]) ||
		e.Personal[0] != m.Statistics.Value(10) {
		t.Errorf("logged %v and %v", e.Shared, e.Personal)
	}
}
