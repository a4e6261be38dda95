package releasegate

import (
	"choir.example/internal/eval"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/stopping"
	"choir.example/model"
	"choir.example/model/task"
)

// Score is what an evaluation or an estimate says about one model. The zero value means that too few
// nodes had validation rows.
type Score struct {
	Nodes, Rows int64   // Nodes is 0 for public rows
	RareRows    int64   // rows of a boolean label's rarer class; 0 for other labels
	Values      []int64 // the task's metrics, in millionths; nil without rows
	Loss        int64   // the mean, in millionths
	Distance    uint32  // from the predictions of float32; see gate.Distance
	Baseline    baseline.Metrics
	// Recent holds the losses on the newest rows, if the served release was trained only on those.
	Recent eval.Moments

	// IsEstimate is true if only the differences between scores are accurate; see package difference.
	IsEstimate bool
	// Sums holds the exact sums of an evaluation. An estimate has none.
	Sums model.Evaluation
}

// ScoreOf returns the score of an evaluation, given its metrics.
func ScoreOf(nodes int64, sums model.Evaluation, values []int64) Score {
	p := stopping.PointOf(0, nodes, &sums, values)
	return Score{Nodes: nodes, Rows: sums.Examples, RareRows: p.Rarest, Values: values, Loss: p.Loss,
		Sums: sums}
}

// EstimatedValues returns Score.Values for an estimate, which knows only the primary metric and the
// loss.
func EstimatedValues(t task.Task, metric, loss int64) []int64 {
	values := []int64{metric}
	for _, f := range t.Figures()[1:] {
		if f.Key == "loss" {
			values = append(values, loss)
		} else {
			values = append(values, task.Unknown)
		}
	}
	return values
}

// Point returns the score as a point of a learning curve. `round` has produced the model.
func (s Score) Point(t task.Task, round uint64) stopping.Point {
	p := stopping.Point{Round: round, Nodes: s.Nodes, Examples: s.Rows, Values: s.Values, Loss: s.Loss,
		Rarest: s.RareRows}
	if task.LacksLoss(t, s.Values) {
		p.Loss = task.Unknown
	}
	return p
}

// Primary returns the metric by which models are compared, or task.Unknown; see task.Primary.
func (s Score) Primary(t task.Task) int64 {
	if len(s.Values) == 0 {
		return task.Unknown
	}
	return s.Values[task.Primary(t, s.Values)]
}

// LacksMetrics reports whether trainers evaluated examples, but gave neither an accuracy nor a loss.
func (s Score) LacksMetrics(t task.Task) bool {
	return task.LacksLoss(t, s.Values) && s.Primary(t) == task.Unknown
}

// sampleSize returns the number of rows that determines the noise of the primary metric.
func (s Score) sampleSize() int64 {
	switch {
	case !s.IsEstimate:
		return s.Sums.EffectiveSampleSize()
	case s.RareRows > 0:
		return min(s.RareRows, s.Rows-s.RareRows)
	}
	return s.Rows
}

func (s Score) has(metric int) bool {
	return metric < len(s.Values) && s.Values[metric] != task.Unknown
}

func (s Score) value(metric int) float64 { return float64(s.Values[metric]) / 1e6 }
