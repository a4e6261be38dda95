package scorecard

import (
	"math"

	"choir.example/internal/eval"
	"choir.example/internal/present/format"
	"choir.example/model/task"
)

const (
	// Confidence is the level of confidence intervals on test rows. Validation rows also select the
	// best round, so they need ValidationConfidence.
	Confidence, ValidationConfidence = .95, .99
	// MinGroups is the minimum number of independent groups of rows for a confidence interval. With a
	// boolean label, each class needs that many.
	MinGroups = 5
)

// Gain is the improvement of one model over another on the same rows, in the metric's unit. A
// positive gain always means better, even for a metric where lower is better.
type Gain struct {
	Value float64 `json:"value"`
	// Low and High bound the 95 % confidence interval. They are nil if there are too few rows to
	// compute it.
	Low  *float64 `json:"low,omitempty"`
	High *float64 `json:"high,omitempty"`
}

// ClearlyAbove reports whether the whole confidence interval is above 0. g may be nil.
func (g *Gain) ClearlyAbove() bool { return g != nil && g.Low != nil && *g.Low > 0 }

// ClearlyBelow is the opposite of ClearlyAbove: the whole interval is below 0.
func (g *Gain) ClearlyBelow() bool { return g != nil && g.High != nil && *g.High < 0 }

// SetMargin sets the confidence interval, given half of its width.
func (g *Gain) SetMargin(margin float64) {
	g.Low, g.High = new(Round(g.Value-margin)), new(Round(g.Value+margin))
}

// String formats the gain without its interval.
func (g *Gain) String() string {
	if g == nil {
		return "-"
	}
	return format.SignedMetric(g.Value)
}

// Interval formats the confidence interval, or returns "-" if there is none.
func (g *Gain) Interval() string {
	if g == nil || g.Low == nil {
		return "-"
	}
	return format.SignedMetric(*g.Low) + " to " + format.SignedMetric(*g.High)
}

// Lead interprets the confidence interval of a gain over the strongest baseline. g may be nil.
func (g *Gain) Lead() Lead {
	switch {
	case g == nil || g.Low == nil:
		return Undecided
	case g.ClearlyAbove():
		return Ahead
	case g.ClearlyBelow():
		return Behind
	}
	return Level
}

// Compare returns the gain in the primary metric of one model (`with`) over another on the same
// nodes. `origins` describes the scored rows of all nodes, in order. The result is nil if the metric
// cannot be computed on these rows.
func Compare(t task.Task, with, without []Scores, origins Origins) *Gain {
	g := &Gain{Value: Combine(t, with...).Advantage(Combine(t, without...))}
	if math.IsNaN(g.Value) {
		return nil
	}
	interval := eval.ClusteredInterval{Aggregate: aggregateOf(t.Figures()[0]), Confidence: Confidence,
		MinClusters: MinGroups}
	margin, ok := interval.Margin(rowsOf(with), rowsOf(without), origins.clusterings()...)
	if ok && origins.hasEnoughGroups() {
		g.SetMargin(margin)
	}
	return g
}

func rowsOf(perNode []Scores) (rows []eval.RowScore) {
	for _, s := range perNode {
		rows = append(rows, s.Rows...)
	}
	return rows
}
