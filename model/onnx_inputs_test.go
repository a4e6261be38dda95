package model

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// The exported graph computes the same ramps, bins and raw values as choir: on bin edges, between
// them, outside the range, and for missing values.
func TestONNXOfInputs(t *testing.T) {
	tier.Programs.Require(t)
	plain := &schemas.Schema{Name: "s", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "amount", Kind: schemas.Numeric, Min: -50, Max: 900},
		{Name: "count", Kind: schemas.Numeric, Max: 9, LongTail: true},
		{Name: "second", Kind: schemas.Numeric, Min: 1.7e9, Max: 1.7e9 + 86400},
		{Name: "empty", Kind: schemas.Numeric, Max: 1},
		{Name: "user", Kind: schemas.ID, Min: 1, Max: 9},
		{Name: "day", Kind: schemas.Category, Categories: []string{"Mon", "Tue"}},
		{Name: "new", Kind: schemas.Boolean}, {Name: "y", Kind: schemas.Boolean},
	}}
	const n = 600
	rng, nan := rand.New(rand.NewPCG(1, 2)), math.NaN()
	var rows []schemas.Row
	var numbers [5][]float32
	var days, fresh []any
	for i := range n {
		row := schemas.Row{math.Exp(3+2*rng.NormFloat64()) - 60, float64(rng.IntN(4)),
			1.7e9 + 128*float64(rng.IntN(600)), nan, float64(1 + i%9), []float64{0, 1, nan}[i%3],
			float64(i % 2), 1}
		if i%5 < 3 && i%7 == 0 {
			row[i%5] = nan
		}
		for k := range numbers {
			numbers[k] = append(numbers[k], float32(row[k]))
		}
		row[0] = min(max(row[0], -50), 900)
		days, fresh = append(days, []string{"Mon", "Tue", "?"}[i%3]), append(fresh, i%2)
		rows = append(rows, row)
	}
	feeds := map[string]onnxFeed{"user": idFeed(numbers[4], n, 1),
		"day": {"string", []int{n, 1}, days}, "new": {"bool", []int{n, 1}, fresh}}
	for k := range 4 {
		feeds[plain.Columns[k].Name] = floatFeed(numbers[k], n, 1)
	}
	var runs []onnxRun
	var wants [][]float32
	for _, inputs := range []string{schemas.InputsPiecewise, schemas.InputsBins,
		schemas.InputsTailBins, schemas.InputsRaw} {
		m := modelWithInputs(t, plain, inputs, rows[:n/2])
		file, err := m.ONNX()
		x, _ := m.Statistics.Matrix(rows)
		logits := make([]float32, n)
		m.Predictor().Predict(x, logits)
		runs, wants = append(runs, newRun(t, file, err, feeds)), append(wants, logits)
	}
	for i, ran := range runONNX(t, runs) {
		if off := distance(ran.Outputs["output"].Data, wants[i]); off > onnxFloatTolerance {
			t.Errorf("run %d: %s, off by %v", i, ran.Error, off)
		}
	}
}

// modelWithInputs returns a linear model after a round trip through its file.
func modelWithInputs(t *testing.T, s *schemas.Schema, inputs string, rows []schemas.Row) *Model {
	t.Helper()
	s, err := s.WithInputs(inputs)
	if err != nil {
		t.Fatal(err)
	}
	statistics, err := schemas.NewStatistics(s, schemas.Collect(s, rows))
	if err != nil {
		t.Fatal(err)
	}
	n := compile(t, MLP(s.Features()))
	file, err := EncodeTrained(n, n.Initial(2), s, statistics)
	if err != nil {
		t.Fatal(err)
	}
	m, err := Decode(file)
	if err != nil || m.Schema.Inputs() != inputs {
		t.Fatalf("the file does not keep %s: %v", inputs, err)
	}
	return m
}
