// Package livequality monitors a served model on rows that arrived after its release. Nodes sum up
// scores and report them rounded, as one point per day at most. Coordinators combine the nodes'
// points and detect degradation.
//
//	day := livequality.ScoreOf(labelTask, &evaluation)
//	month = month.Plus(day)
//	auc := month.Value(labelTask.Figures()[0].Key)
package livequality

import (
	"math"

	"choir.example/model"
	"choir.example/model/task"
)

// Score is a task's first metric on some rows. Unlike an evaluation it is small, and adds up over
// releases with different statistics. The zero value has no rows.
type Score struct {
	Rows   int64   `json:"rows"`
	Weight float64 `json:"weight"` // 0 if the metric is undefined
	Sum    float64 `json:"sum"`    // of the weighted metric; for an RMSE, of its square
}

// ScoreOf returns the score of an evaluation. An AUC weighs by its pairs per row, as in the test of
// van Elteren (1960), so that a day with few positives counts little.
func ScoreOf(t task.Task, e *model.Evaluation) Score {
	values := task.Values(t, e)
	if values == nil || values[0] == task.Unknown {
		return Score{Rows: e.Examples}
	}
	key, weight := t.Figures()[0].Key, float64(e.Examples)
	if key == "auc" {
		var positives float64
		for _, n := range e.Positives {
			positives += float64(n)
		}
		weight = positives * (weight - positives) / weight
	}
	return NewScore(key, float64(values[0])/1e6, e.Examples, weight)
}

// NewScore returns the score with a value of the metric that has a key.
func NewScore(key string, value float64, rows int64, weight float64) Score {
	if key == "rmse" {
		value *= value
	}
	return Score{rows, weight, weight * value}
}

// Plus returns the score of the rows of both.
func (s Score) Plus(o Score) Score {
	return Score{s.Rows + o.Rows, s.Weight + o.Weight, s.Sum + o.Sum}
}

// MinRows is the number of outcomes from which a point is shown, or leaves its node.
const MinRows = 50

// Sufficient reports whether the score has enough rows. An AUC needs about ten of the rarer label.
func (s Score) Sufficient() bool { return s.Rows >= MinRows && s.Weight >= 8 }

// Value returns the metric, whose key the caller names; nil if it is undefined.
func (s Score) Value(key string) *float64 {
	switch {
	case s.Weight <= 0:
		return nil
	case key == "rmse":
		return new(math.Sqrt(s.Sum / s.Weight))
	}
	return new(s.Sum / s.Weight)
}
