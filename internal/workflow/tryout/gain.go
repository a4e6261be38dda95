package tryout

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Gain says by how much one model is better than another on the same rows, in the metric's unit.
// Above 0 is better, also for a metric that should be low.
type Gain struct {
	Value float64 `json:"value"`
	// the ends of the 95 % confidence interval; nil if the rows are too few for one
	Low  *float64 `json:"low,omitempty"`
	High *float64 `json:"high,omitempty"`

	decimals int
}

func (g *Gain) clearlyAbove() bool { return g != nil && g.Low != nil && *g.Low > 0 }
func (g *Gain) clearlyBelow() bool { return g != nil && g.High != nil && *g.High < 0 }

// String formats the gain without its interval.
func (g *Gain) String() string {
	if g == nil {
		return "-"
	}
	return g.format(g.Value)
}

// Interval formats the interval.
func (g *Gain) Interval() string {
	if g == nil || g.Low == nil {
		return "-"
	}
	return g.format(*g.Low) + " to " + g.format(*g.High)
}

// format takes more decimals if a number would otherwise look like 0.
func (g *Gain) format(v float64) string {
	decimals := g.decimals
	for v != 0 && math.Abs(v) < .5*math.Pow10(-decimals) {
		decimals++
	}
	return fmt.Sprintf("%+.*f", decimals, v)
}

const (
	// An interval needs so many rows of each boolean label, and so many independent groups of rows.
	minGroups = 5
	// Test rows are grouped into at most so many periods. Neighbouring days resemble each other, too.
	maxPeriods = 12
)

// gain compares two sets of answers for the test rows of some nodes. It returns nil if the rows do
// not give the metric.
//
// The standard error is that of the paired differences of the rows' influences on the metric. Rows
// of one customer, series or period err together, so it is also computed from the sums of such
// groups (Liang and Zeger 1986), and the widest interval counts. review.Comparison cannot serve
// here: it compares losses of independent rows, and the verdict is about the metric.
func (s scorer) gain(nodes []node, with, without []scores) *Gain {
	figures := metricsOf(s.task, with...)
	g := &Gain{Value: figures.advantage(metricsOf(s.task, without...)), decimals: figures.decimals()}
	if math.IsNaN(g.Value) {
		return nil
	}
	differences, evidence := s.influences(with)
	others, _ := s.influences(without)
	for i := range differences {
		differences[i] -= others[i]
	}
	if evidence < minGroups {
		return g
	}
	margin := 0.0
	for _, groups := range groupings(s.data.Schema, nodes) {
		margin = max(margin, marginOf(differences, groups, evidence))
	}
	g.Low, g.High = new(roundToMillionths(g.Value-margin)), new(roundToMillionths(g.Value+margin))
	return g
}

// influences returns by how much each row moves the metric, to first order. evidence is the number
// of rows that count; for a boolean label, of those with the rarer value.
func (s scorer) influences(perNode []scores) (each []float64, evidence int) {
	var sum, weights float64
	counted := map[bool]int{}
	for _, sh := range perNode {
		for _, m := range sh.rows {
			if m.weight > 0 {
				sum, weights = sum+m.weight*m.value, weights+m.weight
				counted[m.positive]++
			}
		}
	}
	mean, slope, evidence := sum/weights, 1.0, counted[false]
	switch kind := s.data.LabelKind(); {
	case kind == schemas.Boolean: // each of the two labels gives the whole AUC
		slope, evidence = 2, min(counted[false], counted[true])
	case kind == schemas.Numeric && mean > 0: // of the root
		slope = .5 / math.Sqrt(mean)
	}
	for _, sh := range perNode {
		for _, m := range sh.rows {
			each = append(each, slope*m.weight*(m.value-mean)/weights)
		}
	}
	return each, evidence
}

// groupings returns the ways in which the nodes' test rows may depend on each other. Each numbers
// the rows' groups from 0: single rows, series, owners and periods.
func groupings(s *schemas.Schema, nodes []node) [][]int32 {
	var rows []*record
	for _, n := range nodes {
		rows = append(rows, n.testRecords...)
	}
	all := [][]int32{denseIDs(len(rows), func(i int) int { return i }),
		denseIDs(len(rows), func(i int) int { return rows[i].series })}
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

// marginOf returns half the width of the 95 % interval of a sum whose groups are independent. It is
// 0 for too few groups.
func marginOf(terms []float64, groups []int32, evidence int) float64 {
	sums := make([]float64, slices.Max(groups)+1)
	if len(sums) < minGroups {
		return 0
	}
	for i, term := range terms {
		sums[groups[i]] += term
	}
	squares, n := 0.0, float64(min(len(sums), evidence))
	for _, sum := range sums {
		squares += sum * sum
	}
	return student(n-1) * math.Sqrt(squares*n/(n-1))
}

// student returns the 97.5 % quantile of Student's t by its Cornish-Fisher expansion. It is off by
// less than 0.01 from four degrees of freedom on.
func student(freedom float64) float64 {
	return 1.96 + (2.372+(2.823+2.556/freedom)/freedom)/freedom
}
