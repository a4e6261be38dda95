package tryout

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/present/format"
)

// Gain says by how much one model is better than another on the same rows, in the metric's unit.
// Above 0 is better, also for a metric that should be low.
type Gain struct {
	Value float64 `json:"value"`
	// the ends of the 95 % confidence interval; nil if the rows are too few for one
	Low  *float64 `json:"low,omitempty"`
	High *float64 `json:"high,omitempty"`
}

func (g *Gain) clearlyAbove() bool { return g != nil && g.Low != nil && *g.Low > 0 }
func (g *Gain) clearlyBelow() bool { return g != nil && g.High != nil && *g.High < 0 }

// String formats the gain without its interval.
func (g *Gain) String() string {
	if g == nil {
		return "-"
	}
	return format.SignedMetric(g.Value)
}

// Interval formats the interval.
func (g *Gain) Interval() string {
	if g == nil || g.Low == nil {
		return "-"
	}
	return format.SignedMetric(*g.Low) + " to " + format.SignedMetric(*g.High)
}

const (
	// An interval needs so many rows of each boolean label, and so many independent groups of rows.
	minGroups = 5
	// Test rows are grouped into at most so many periods. Neighbouring days resemble each other, too.
	maxPeriods = 12
)

// gain compares two models' scores on the test rows of some nodes, with a 95 % interval that allows
// for dependent rows. It returns nil if the rows do not give the metric.
func (s scorer) gain(nodes []node, with, without []scores) *Gain {
	own := metricsOf(s.task, with...)
	g := &Gain{Value: own.advantage(metricsOf(s.task, without...))}
	if math.IsNaN(g.Value) {
		return nil
	}
	interval := eval.ClusteredInterval{Confidence: .95, MinClusters: minGroups}
	switch s.data.LabelKind() {
	case schemas.Boolean:
		interval.Aggregate = eval.MeanPlacement
	case schemas.Numeric:
		interval.Aggregate = eval.RootMean
	}
	margin, ok := interval.Margin(rowsOf(with), rowsOf(without), groupings(s.data.Schema, nodes)...)
	if ok {
		g.Low = new(roundToMillionths(g.Value - margin))
		g.High = new(roundToMillionths(g.Value + margin))
	}
	return g
}

func rowsOf(perNode []scores) (rows []eval.RowScore) {
	for _, s := range perNode {
		rows = append(rows, s.rows...)
	}
	return rows
}

// groupings returns the ways in which the nodes' test rows may depend on each other. Each numbers
// the rows' groups from 0: series, owners and periods.
func groupings(s *schemas.Schema, nodes []node) [][]int32 {
	var rows []*record
	for _, n := range nodes {
		rows = append(rows, n.testRecords...)
	}
	all := [][]int32{denseIDs(len(rows), func(i int) int { return rows[i].series })}
	if owner := columnOffset(s, func(c schemas.Column) bool { return c.Owner }); owner >= 0 {
		// NaN equals nothing, so a row without an owner is a group of its own.
		all = append(all, denseIDs(len(rows), func(i int) float64 { return rows[i].row[owner] }))
	}
	times := slices.Compact(timesOf(rows))
	if len(times) == 0 {
		return all
	}
	cal := calendarOf(s)
	starts := make([]float64, len(times))
	for i, t := range times {
		starts[i] = cal.startOfDay(t)
	}
	if starts = slices.Compact(starts); len(starts) < minGroups {
		starts = times
	}
	return append(all, denseIDs(len(rows), func(i int) int {
		at, found := slices.BinarySearch(starts, rows[i].time)
		if !found {
			at--
		}
		return at * min(maxPeriods, len(starts)) / len(starts)
	}))
}
