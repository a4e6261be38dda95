// Package livequality monitors a served model on rows that arrived after its release. Nodes
// accumulate a Score and report it as at most one rounded value per day, called a point (see
// AddPoint). Coordinators combine the nodes' points and detect degradation (see Assess).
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

// Score holds a task's primary metric on a set of rows. Unlike a model.Evaluation, it is small, and
// scores from different releases can be added even if the releases use different column statistics.
// The zero value has no rows.
type Score struct {
	Rows int64 `json:"rows"`
	// Weight is this score's weight when scores are averaged. It is 0 if the metric is undefined
	// for the rows.
	Weight float64 `json:"weight"`
	Sum    float64 `json:"sum"` // weighted sum of the metric, or of its square for RMSE
	// Popularity and BuyAgain are like Sum, for the baselines of a basket recommender.
	Popularity float64 `json:"popularity,omitempty"`
	BuyAgain   float64 `json:"buy_again,omitempty"`
}

// ScoreOf converts an evaluation to a Score. For an AUC, the score's weight is positives ×
// negatives / rows, as in the van Elteren (1960) test. A day with few positive rows thus has little
// effect when days are combined.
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

// NewScore returns a Score for the given value of the metric that key identifies.
func NewScore(key string, value float64, rows int64, weight float64) Score {
	if key == "rmse" {
		value *= value
	}
	return Score{Rows: rows, Weight: weight, Sum: weight * value}
}

// InGroups returns the score for rows that form the given number of groups, such as orders. Rows of
// one group are not independent, so the weight, from which standard errors follow, counts groups.
func (s Score) InGroups(groups int) Score {
	return s.times(min(float64(groups)/float64(max(s.Rows, 1)), 1))
}

// byRows returns the score with its rows as its weight, which is how nodes are combined.
func (s Score) byRows() Score { return s.times(float64(s.Rows) / s.Weight) }

func (s Score) times(share float64) Score {
	return Score{s.Rows, s.Weight * share, s.Sum * share, s.Popularity * share, s.BuyAgain * share}
}

// Plus returns the combined score of the rows in s and o.
func (s Score) Plus(o Score) Score {
	return Score{s.Rows + o.Rows, s.Weight + o.Weight, s.Sum + o.Sum, s.Popularity + o.Popularity,
		s.BuyAgain + o.BuyAgain}
}

// MinRows is the minimum number of labelled rows that a score must be based on before it is
// displayed or sent to the coordinators.
const MinRows = 50

const minWeight = 8 // see Score.Sufficient

// Sufficient reports whether the score is based on enough rows. An AUC also needs about ten rows of
// the rarer class.
func (s Score) Sufficient() bool { return s.Rows >= MinRows && s.Weight >= minWeight }

// Value returns the value of the metric that key identifies, or nil if it is undefined.
func (s Score) Value(key string) *float64 {
	switch {
	case s.Weight <= 0:
		return nil
	case key == "rmse":
		return new(math.Sqrt(s.Sum / s.Weight))
	}
	return new(s.Sum / s.Weight)
}
