package tryout

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
)

// baselineScores evaluates the baseline, a prediction that needs no model, on each node's test
// rows. For time series it is the better of the moving average and the seasonal naive forecast.
// Otherwise it is a constant computed from the node's own training and validation rows.
func (s scorer) baselineScores(f *fleet) (best []scores) {
	test := func(predictor func(*node) rowPredictor) (perNode []scores) {
		for i := range f.evaluated {
			perNode = append(perNode, s.test(&f.evaluated[i], predictor(&f.evaluated[i])))
		}
		return perNode
	}
	if f.series == nil {
		return test(func(n *node) rowPredictor { return s.constant(n.trainVal) })
	}
	for k, name := range f.series.baselines {
		own := test(func(n *node) rowPredictor { return s.forecaster(n, k) })
		metrics := metricsOf(s.task, own...)
		f.addForecast(name, metrics)
		if best == nil || metrics.advantage(metricsOf(s.task, best...)) > 0 {
			best, f.series.best = own, name
		}
	}
	return best
}

// trainVal returns the training and validation rows of all nodes.
func (f *fleet) trainVal() (all []*record) {
	for _, n := range f.nodes {
		all = append(all, n.trainVal...)
	}
	return all
}

// forecaster returns the predictor for element k of record.forecasts. It predicts the node's mean
// for a series without known values.
func (s scorer) forecaster(n *node, k int) rowPredictor {
	other := s.constant(n.trainVal)
	return func(at int, rows []schemas.Row, x, outputs []float32) {
		other(at, rows, x, outputs)
		for i, r := range n.testRecords[at:][:len(rows)] {
			if !math.IsNaN(r.forecasts[k] + r.time) {
				copy(outputs[i*s.outputs:], s.encodeLabel(r.row, r.forecasts[k]))
			}
		}
	}
}

// encodeLabel returns the outputs that a model would produce to predict the given value of a
// numeric label. The row passed in serves only as a template, and can be any valid row.
func (s scorer) encodeLabel(like schemas.Row, value float64) []float32 {
	row, y := slices.Clone(like), make([]float32, 1)
	row[s.data.Schema.LabelPlace()] = value
	s.data.Statistics.RowLabels([]schemas.Row{row}, y)
	return slices.Repeat(y, s.outputs)
}

// constant returns a baseline predictor that gives the same output for every row. For a numeric
// label, the output is the mean label of the given records. Otherwise it is the frequency of each
// class or item.
func (s scorer) constant(records []*record) rowPredictor {
	var baseline eval.Baseline
	kind, label := s.data.LabelKind(), s.data.Schema.LabelPlace()
	if kind != schemas.Numeric {
		baseline = eval.NewBaseline(s.outputs)
	}
	for _, r := range records {
		baseline.Add(r.row[label])
	}
	var one []float32
	switch kind {
	case schemas.Numeric:
		one = s.encodeLabel(records[0].row, baseline.Mean())
	case schemas.Boolean:
		one = baseline.Logits(1)
	default:
		// Break ties between equally popular items, because the ranking metrics would give all tied
		// items the worst of their ranks.
		for i := range baseline.Counts {
			baseline.Counts[i] -= .25 * float64(i) / float64(s.outputs)
		}
		one = baseline.Logits(s.outputs)
	}
	return func(_ int, _ []schemas.Row, _, outputs []float32) {
		for ; len(outputs) > 0; outputs = outputs[len(one):] {
			copy(outputs, one)
		}
	}
}

// BaselineDescription describes what the baseline predicts.
func (r *Result) BaselineDescription() string {
	switch {
	case r.Series != nil:
		return "the " + r.Series.best + " forecast of each series"
	case r.Metric == "rmse":
		return "always predict the mean"
	case r.Metric == crossEntropy:
		return "always predict each class's share"
	case r.Metric == "ndcg@10":
		return "recommend the most popular items"
	}
	return "always predict the most common class"
}
