package tryout

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/eval"
	"choir.example/internal/present/format"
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

func (g *Gain) clearlyAbove() bool { return g != nil && g.Low != nil && *g.Low > 0 }
func (g *Gain) clearlyBelow() bool { return g != nil && g.High != nil && *g.High < 0 }

func (g *Gain) setMargin(margin float64) {
	g.Low, g.High = new(roundToMillionths(g.Value-margin)), new(roundToMillionths(g.Value+margin))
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

const (
	confidence = .95
	// minGroups is the minimum number of independent groups of rows for computing a confidence
	// interval. With a boolean label, it is also the minimum number of groups in each of the two
	// classes.
	minGroups = 5
	// maxPeriods is the maximum number of time periods into which test rows are grouped for the
	// confidence interval. A period can span several days, because rows of neighbouring days are
	// correlated.
	maxPeriods = 12
)

// gain returns the improvement of one model over a reference model on the test rows of the given
// nodes. `with` holds the first model's scores, and `without` those of the reference model. The 95
// % confidence interval accounts for correlated rows. The result is nil if the metric cannot be
// computed on these rows.
func (s scorer) gain(nodes []node, with, without []scores) *Gain {
	own := metricsOf(s.task, with...)
	g := &Gain{Value: own.advantage(metricsOf(s.task, without...))}
	if math.IsNaN(g.Value) {
		return nil
	}
	interval := eval.ClusteredInterval{Confidence: confidence, MinClusters: minGroups}
	switch s.data.LabelKind() {
	case schemas.Boolean:
		interval.Aggregate = eval.MeanPlacement
	case schemas.Numeric:
		interval.Aggregate = eval.RootMean
	}
	margin, ok := interval.Margin(rowsOf(with), rowsOf(without), groupings(s.data.Schema, nodes)...)
	if ok && hasEnoughGroups(s.data.Schema, nodes) {
		g.setMargin(margin)
	}
	return g
}

func rowsOf(perNode []scores) (rows []eval.RowScore) {
	for _, s := range perNode {
		rows = append(rows, s.rows...)
	}
	return rows
}

// groupings returns the ways in which the nodes' test rows may be correlated: by series, by the
// schema's group, by row owner and by period. Each grouping gives every row a number, from 0.
func groupings(s *schemas.Schema, nodes []node) [][]int32 {
	var rows []*record
	for _, n := range nodes {
		rows = append(rows, n.testRecords...)
	}
	all := [][]int32{series.DenseIDs(len(rows), func(i int) int { return rows[i].series }),
		series.DenseIDs(len(rows), func(i int) int32 { return rows[i].group })}
	if owner := columnOffset(s, func(c schemas.Column) bool { return c.Owner }); owner >= 0 {
		// Group the rows by owner, such as a customer. Rows without one stay in their own groups.
		all = append(all, series.DenseIDs(len(rows), func(i int) [2]float64 {
			if id := rows[i].row[owner]; !math.IsNaN(id) {
				return [2]float64{id, -1}
			}
			return [2]float64{0, float64(rows[i].group)}
		}))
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
	return append(all, series.DenseIDs(len(rows), func(i int) int {
		at, found := slices.BinarySearch(starts, rows[i].time)
		if !found {
			at--
		}
		return at * min(maxPeriods, len(starts)) / len(starts)
	}))
}
