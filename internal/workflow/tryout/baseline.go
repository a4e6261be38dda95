package tryout

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
)

// baselineScores evaluates the baseline, a prediction that needs no model, on each node's test
// rows. For time series it is the recent mean of each series. Otherwise it is a constant computed
// from the node's own training and validation rows.
func (s scorer) baselineScores(f *fleet) (perNode []scores) {
	var histories [][]float64
	if f.series != nil {
		histories = historiesOf(s.data.Schema, f.trainVal())
	}
	for i := range f.evaluated {
		n := &f.evaluated[i]
		predict := s.constant(n.trainVal)
		if f.series != nil {
			predict = s.recentMeans(n, histories, f.series.Window, predict)
		}
		perNode = append(perNode, s.test(n, predict))
	}
	return perNode
}

// trainVal returns the training and validation rows of all nodes.
func (f *fleet) trainVal() (all []*record) {
	for _, n := range f.nodes {
		all = append(all, n.trainVal...)
	}
	return all
}

// recentMeans returns the baseline predictor for a node's time series. For each test row, it
// predicts the mean of the most recent values in that row's series. If the series has no earlier
// values, the given fallback predictor is used instead.
func (s scorer) recentMeans(
	n *node, histories [][]float64, window int, other rowPredictor,
) rowPredictor {
	return func(at int, rows []schemas.Row, x, outputs []float32) {
		other(at, rows, x, outputs)
		for i, r := range n.testRecords[at:][:len(rows)] {
			if r.series < len(histories) && len(histories[r.series]) > 0 {
				mean := recentMean(histories[r.series], window)
				copy(outputs[i*s.outputs:], s.encodeLabel(r.row, mean))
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
		return "the recent mean of each series"
	case r.Metric == "rmse":
		return "always predict the mean"
	case r.Metric == crossEntropy:
		return "always predict each class's share"
	case r.Metric == "ndcg@10":
		return "recommend the most popular items"
	}
	return "always predict the most common class"
}
