package baseline

import (
	"slices"

	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
)

// trailing returns the index of a pooled metric on which a model is clearly worse than its baseline,
// and the baseline's value. A scorecard replaces the test of the primary metric.
func (b Metrics) trailing(figures []task.Figure, values []int64) (metric int, base int64, worse bool) {
	r := scorecard.Result{Metric: figures[0].Key, Model: float64(values[0]) / 1e6,
		Baseline: float64(b.Metric) / 1e6, Weight: float64(b.Groups)}
	switch r.Metric {
	case "auc":
		r.Weight = float64(b.RareGroups) * (1 - float64(b.RareGroups)/float64(b.Groups))
	case "rmse":
		r.Evenness = float64(values[1]) / float64(values[0])
	}
	if b.Scorecard.Metric == "" && r.WorseBy(scorecard.GateZScore) {
		return 0, b.Metric, true
	}
	// A classifier that guesses is no less accurate than its baseline, but may be sure of its guesses.
	i := slices.IndexFunc(figures, func(f task.Figure) bool { return f.Key == scorecard.CrossEntropy })
	if i < 1 || b.Loss == 0 {
		return 0, 0, false
	}
	r = scorecard.Result{Metric: scorecard.CrossEntropy, Model: float64(values[i]) / 1e6,
		Baseline: float64(b.Loss) / 1e6, Weight: float64(b.RareGroups)}
	return i, b.Loss, r.WorseBy(scorecard.GateZScore)
}
