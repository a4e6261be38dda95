package scorecard

import (
	"encoding/json"
	"math"

	"choir.example/internal/eval"
	"choir.example/internal/present/format"
	"choir.example/model"
	"choir.example/model/task"
)

// Metrics holds the metrics for a label's task, as a job would report them.
type Metrics struct {
	Figures []task.Figure `json:"-"` // see MarshalJSON
	Values  []int64       `json:"-"` // metric values in millionths; nil if there are no examples
}

// Combine returns the combined metrics of several nodes. Ranking metrics (AUC and average
// precision) are the mean of the per-node values, weighted by row count, so that predictions of
// different nodes are never ranked against each other.
func Combine(t task.Task, perNode ...Scores) Metrics {
	var all model.Evaluation
	for _, s := range perNode {
		all.Add(s.Sums)
	}
	f := Metrics{t.Figures(), task.Values(t, &all)}
	for i := range f.Values {
		if key := f.Figures[i].Key; key == "auc" || key == AveragePrecision {
			f.Values[i] = weightedNodeMean(t, perNode, i)
		}
	}
	return f
}

func weightedNodeMean(t task.Task, perNode []Scores, metric int) int64 {
	var sum, rows int64
	for _, s := range perNode {
		if own := task.Values(t, &s.Sums); own != nil && own[metric] != task.Unknown {
			sum, rows = sum+own[metric]*s.Sums.Examples, rows+s.Sums.Examples
		}
	}
	if rows == 0 {
		return task.Unknown
	}
	return (sum + rows/2) / rows
}

// Advantage returns how much better f's primary metric is than that of `others`. It returns NaN if
// either value is unknown.
func (f Metrics) Advantage(others Metrics) float64 {
	return Round(lead(f.Figures[0], f.Primary(), others.Primary()))
}

// lead returns how much better one value of a metric is than another.
func lead(f task.Figure, value, other float64) float64 {
	if f.Lower {
		return other - value
	}
	return value - other
}

// aggregateOf says how a metric follows from the scores of rows.
func aggregateOf(f task.Figure) eval.Aggregate {
	switch f.Key {
	case "auc":
		return eval.MeanPlacement
	case "rmse":
		return eval.RootMean
	}
	return eval.PlainMean
}

// additive converts the value of a metric to a number that can be averaged over rows.
func additive(f task.Figure, value float64) float64 {
	if aggregateOf(f) == eval.RootMean {
		return value * value
	}
	return value
}

// Round rounds to the precision of metrics.
func Round(x float64) float64 { return math.Round(x*1e6) / 1e6 }

// Primary returns the metric by which models are compared, or NaN if it cannot be computed on the
// rows.
func (f Metrics) Primary() float64 {
	if f.Values == nil || f.Values[0] == task.Unknown {
		return math.NaN()
	}
	return float64(f.Values[0]) / 1e6
}

// Value returns the metric with the given key, or NaN if it is unknown.
func (f Metrics) Value(key string) float64 {
	for i, v := range f.Values {
		if f.Figures[i].Key == key && v != task.Unknown {
			return float64(v) / 1e6
		}
	}
	return math.NaN()
}

// String formats the metric by which models are compared.
func (f Metrics) String() string {
	if math.IsNaN(f.Primary()) {
		return "-"
	}
	return format.Metric(f.Primary())
}

// MarshalJSON encodes the known metrics as an object keyed by metric key.
func (f Metrics) MarshalJSON() ([]byte, error) {
	byKey := map[string]float64{}
	for i, v := range f.Values {
		if v != task.Unknown {
			byKey[f.Figures[i].Key] = float64(v) / 1e6
		}
	}
	return json.Marshal(byKey)
}
