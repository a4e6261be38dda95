package parity

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
)

// ChanceLevel describes a model that does not clearly beat guessing.
type ChanceLevel struct {
	Rows            int    // number of rows evaluated
	Metric          string // display name of the metric
	Value, Guessing float64
}

// CheckChance evaluates a model on a sample of labelled rows. It returns a ChanceLevel if the model
// is no better than guessing, and nil if the model is clearly better or cannot be evaluated. When
// an imported model is no better than guessing, the usual cause is that it expects preprocessed
// inputs but receives raw values.
func CheckChance(m *model.Model, rows []schemas.Row) (*ChanceLevel, error) {
	const maxRows, maxFLOPs = 2000, 2e11
	m, external := m.Native()
	if external != nil || len(rows) == 0 || m.Problem().UsesLog() {
		return nil, nil
	}
	t, err := task.OfModel(m)
	if err != nil {
		return nil, err
	}
	rows = Sample(rows, affordableRows(m, maxRows, maxFLOPs))
	e := task.EvaluateByBatch(t, m.Predictor(), m.Network.Outputs(), m.Statistics, rows)
	key, chance, stdErr := guessing(m.Schema, rows)
	at := slices.IndexFunc(t.Figures(), func(f task.Figure) bool { return f.Key == key })
	value := task.Values(t, &e)[at]
	if value == task.Unknown || chance >= 1 || float64(value)/1e6 > min(chance+2*stdErr, .99) {
		return nil, nil
	}
	return &ChanceLevel{len(rows), t.Figures()[at].Title, float64(value) / 1e6, chance}, nil
}

// guessing chooses a metric that suits the label, and returns the metric's key. It also returns the
// score of a model that ignores its inputs (the chance level), and the standard error of that
// score.
func guessing(s *schemas.Schema, rows []schemas.Row) (key string, chance, stdErr float64) {
	n, counts, majority := float64(len(rows)), map[float32]float64{}, 0.
	for _, row := range rows {
		counts[row.Label(s)]++
		majority = max(majority, counts[row.Label(s)])
	}
	switch s.LabelColumn().Kind {
	case schemas.Numeric:
		return "r2", 0, 0
	case schemas.Boolean:
		return "auc", .5, eval.ChanceAUCStdErr(counts[1], counts[0])
	case schemas.ID:
		key, chance = "hr@10", min(1, 10/float64(s.Classes()-1))
	default:
		key, chance = "accuracy", majority/n
	}
	return key, chance, eval.ProportionStdErr(chance, n)
}
