package scorecard

import (
	"math"
	"slices"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model/task"
)

// Baseline identifies a prediction that a node can make without a model. Logs and messages contain
// these numbers, so new baselines go at the end.
type Baseline int

const (
	// Constant is the node's mean label, or the frequency of each of its classes or items.
	Constant Baseline = iota
	// SeasonalNaive is a series' value one season earlier.
	SeasonalNaive
	// MovingAverage is the first of the moving averages, one for each of history.AverageWindows.
	MovingAverage
	// Smoothing is seasonal exponential smoothing.
	Smoothing = MovingAverage + Baseline(len(history.AverageWindows))
)

// BaselinesOf returns the number of baselines of a table, or of time series.
func BaselinesOf(series bool) int {
	if series {
		return int(Smoothing) + 1
	}
	return 1
}

// IsSeries reports whether nodes have the baselines of time series for a schema.
func IsSeries(s *schemas.Schema) bool {
	return s.Problem().IsForecast() && s.LabelColumn().Kind == schemas.Numeric
}

// Name returns a short name, such as "seasonal naive". `metric` is the key of the compared metric.
func (b Baseline) Name(metric string) string {
	if b == Constant {
		return "each node's " + b.NameOnNode(metric)
	}
	return b.NameOnNode(metric)
}

// NameOnNode is Name for the results of a single node.
func (b Baseline) NameOnNode(metric string) string {
	switch {
	case b == SeasonalNaive:
		return "seasonal naive"
	case b == Smoothing:
		return "exponential smoothing"
	case b >= MovingAverage:
		return "moving average"
	case metric == "rmse":
		return "mean"
	case metric == "ndcg@10":
		return "most popular items"
	case metric == "accuracy":
		return "most common class"
	}
	return "class frequencies"
}

// Known summarises the labels that a node had before the scored rows.
type Known struct {
	// Series adds the baselines of time series. Scored batches then need their Naive field.
	Series bool

	place  int
	labels eval.Baseline
}

// NewKnown returns an empty summary for rows of a schema.
func NewKnown(s *schemas.Schema) *Known {
	k := &Known{Series: IsSeries(s), place: s.LabelPlace()}
	if s.LabelColumn().Kind != schemas.Numeric {
		k.labels = eval.NewBaseline(s.Classes())
	}
	return k
}

// Add adds labelled rows.
func (k *Known) Add(rows []schemas.Row) {
	for _, row := range rows {
		k.labels.Add(row[k.place])
	}
}

// Counts returns the number of rows of each class or item. It is nil for a numeric label.
func (k *Known) Counts() []float64 { return k.labels.Counts }

// Baselines returns a node's predictors, indexed by Baseline.
func (s Scorer) Baselines(k *Known) []Predictor {
	return s.baselines(s.constantOutputs(k.labels), k.Series)
}

// baselines takes the outputs of the constant baseline for one row.
func (s Scorer) baselines(one []float32, series bool) []Predictor {
	constant := func(_ Batch, _, outputs []float32) {
		for row := range slices.Chunk(outputs, len(one)) {
			copy(row, one)
		}
	}
	all := []Predictor{Constant: constant}
	if !series {
		return all
	}
	all = append(all, s.forecaster(constant, func(n *history.Naive) float64 { return n.Seasonal }))
	for i := range history.AverageWindows {
		all = append(all, s.forecaster(constant, func(n *history.Naive) float64 { return n.Means[i] }))
	}
	return append(all, s.forecaster(constant, func(n *history.Naive) float64 { return n.Smoothed }))
}

// forecaster returns the predictor of one naive forecast. It uses `other` for a new series.
func (s Scorer) forecaster(other Predictor, forecast func(*history.Naive) float64) Predictor {
	return func(b Batch, x, outputs []float32) {
		other(b, x, outputs)
		for i := range b.Naive {
			if value := forecast(&b.Naive[i]); !math.IsNaN(value) {
				copy(outputs[i*s.Outputs:], s.OutputsFor(value))
			}
		}
	}
}

// OutputsFor returns the outputs with which a model predicts the given value of a numeric label.
func (s Scorer) OutputsFor(value float64) []float32 {
	row, y := append(make(schemas.Row, s.Stats.Schema().LabelPlace()), value), make([]float32, 1)
	s.Stats.RowLabels([]schemas.Row{row}, y)
	return slices.Repeat(y, s.Outputs)
}

// constantOutputs returns the outputs that predict the mean or the frequencies of some labels.
// Without labels, they predict the federation's mean, or equal frequencies.
func (s Scorer) constantOutputs(labels eval.Baseline) []float32 {
	switch {
	case labels.Rows == 0:
		return make([]float32, s.Outputs)
	case s.kind() == schemas.Numeric:
		return s.OutputsFor(labels.Mean())
	case s.kind() == schemas.Boolean:
		return labels.Logits(1)
	}
	// Break ties between equally popular items, because the ranking metrics would give all tied
	// items the worst of their ranks.
	labels.Counts = slices.Clone(labels.Counts)
	for i := range labels.Counts {
		labels.Counts[i] -= .25 * float64(i) / float64(s.Outputs)
	}
	return labels.Logits(s.Outputs)
}

// ScoreBaselines scores a node's baselines on its test rows. The result is indexed by Baseline.
func (s Scorer) ScoreBaselines(b Batch, k *Known) (all []Scores) {
	for _, p := range s.Baselines(k) {
		all = append(all, s.Score(b, p))
	}
	return all
}

// Of picks the baseline's scores from each node's result of ScoreBaselines.
func (b Baseline) Of(perNode [][]Scores) (own []Scores) {
	for _, all := range perNode {
		own = append(own, all[b])
	}
	return own
}

// Strongest returns the baseline that is best over all nodes, and its scores. A separate choice for
// each node would fit the test rows.
func Strongest(t task.Task, perNode [][]Scores) (best Baseline, scores []Scores) {
	for b := range Baseline(len(perNode[0])) {
		own := b.Of(perNode)
		if scores == nil || Combine(t, own...).Advantage(Combine(t, scores...)) >= 0 {
			best, scores = b, own
		}
	}
	return best, scores
}
