package replay

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
)

// Metrics maps metric keys to values. A metric that cannot be computed from the rows is absent.
type Metrics map[string]float64

// selectMetrics returns the values of the given metrics.
func selectMetrics(all scorecard.Metrics, reported []task.Figure) Metrics {
	m := Metrics{}
	for _, f := range all.Figures {
		key, x := asReported(f).Key, all.Value(f.Key)
		if !math.IsNaN(x) && slices.ContainsFunc(reported, func(r task.Figure) bool {
			return r.Key == key
		}) {
			m[key] = x
		}
	}
	return m
}

// logLoss is a replay's name for the cross entropy.
var logLoss = task.Figure{Key: "log_loss", Title: "log loss", Lower: true}

func asReported(f task.Figure) task.Figure {
	if f.Key == scorecard.CrossEntropy {
		return logLoss
	}
	return f
}

// figures returns the metrics to report. The first is Result.Metric.
func (g *grader) figures(averagePrecision bool) []task.Figure {
	kind := g.labels.column.Kind
	card := scorecard.CardFigures(kind)
	all := []task.Figure{logLoss, card[0]}
	switch {
	case kind == schemas.Numeric:
		all = card[:]
	case kind == schemas.ID:
		all[0] = card[1]
	case kind == schemas.Boolean && averagePrecision:
		all = append(all, card[1])
	}
	if g.calibration {
		all = append(all, task.Figure{Key: eval.MeanRatioKey, Title: eval.MeanRatioTitle})
	}
	return all
}

func (g *grader) metrics(sources []tally) (all []Metrics) {
	for _, t := range sources {
		m := selectMetrics(scorecard.Combine(g.Task, t.nodes...), g.figures(true))
		if ratio, ok := eval.MeanRatio(g.Stats, t.outputs, t.y); ok {
			m[eval.MeanRatioKey] = scorecard.Round(ratio)
		}
		all = append(all, m)
	}
	return all
}

func (s *Scores) setMetrics(sources []Metrics, strongest scorecard.Baseline) {
	s.Served, s.First = sources[servedModel], sources[frozenModel]
	s.Baseline = sources[models+strongest]
}
