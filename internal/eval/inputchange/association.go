package inputchange

import (
	"math"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

const (
	// minExcess is how much more often an input must change in some labels than in the others.
	// Corrections can depend on the label a little, because wrong values are often rare ones.
	minExcess = .1
	// minEvidence is the G statistic that this needs. It equals four standard errors, because every
	// input is tested against several labels each day.
	minEvidence = 16
	// minRoutine is the share of all rows from which changes can be routine; see isRoutine.
	minRoutine = .15
)

// labelRange selects the rows with one class, or with low or high numbers.
type labelRange struct {
	low, high float64
	text      string
}

func labelRanges(s *schemas.Schema, rows []schemas.Row) (all []labelRange) {
	label, place := s.LabelColumn(), s.LabelPlace()
	var values []float64
	for _, row := range rows {
		values = append(values, row[place])
	}
	slices.Sort(values)
	if label.Kind != schemas.Numeric {
		for _, x := range slices.Compact(values) {
			name := strconv.FormatBool(x == 1)
			if label.Kind == schemas.Category {
				name = label.Categories[int(x)]
			}
			all = append(all, labelRange{x, x, label.Name + " is " + name})
		}
		return all
	}
	for _, part := range []int{20, 10, 4, 2} {
		if n := len(values) / part; n > 0 {
			low, high := values[n-1], values[len(values)-n]
			all = append(all, labelRange{math.Inf(-1), low, label.Name + " is at most " + format.Metric(low)},
				labelRange{high, math.Inf(1), label.Name + " is at least " + format.Metric(high)})
		}
	}
	return all
}

// describe says how often a column changed. `suspect` is false if the changes look like corrections.
func (c *comparison) describe(column string) (change Change, suspect bool) {
	from, to := c.origins.Schema.Place(column)
	changed, all := make([]bool, len(c.after)), tally{}
	for i := range changed {
		changed[i] = !Same(c.before[i][from:to], c.after[i][from:to])
		all.add(changed[i])
	}
	if all.changed == 0 {
		return change, false
	}
	change = Change{Column: column, Share: all.share()}
	label, strongest := c.origins.Schema.LabelPlace(), float64(minEvidence)
	for _, r := range c.labels {
		var in tally
		for i, row := range c.after {
			if row[label] >= r.low && row[label] <= r.high {
				in.add(changed[i])
			}
		}
		out := tally{all.rows - in.rows, all.changed - in.changed}
		g := 2 * (in.logLikelihood() + out.logLikelihood() - all.logLikelihood())
		g *= float64(c.groups) / all.rows // the rows of a group change together
		if g > strongest && in.share()-out.share() >= minExcess {
			change, strongest = Change{column, in.share(), r.text, out.share(), false}, g
		}
	}
	return change, change.Where != "" || all.share() >= minRoutine && c.isRoutine(from, changed)
}

// isRoutine reports whether most of a column's values arrive after the prediction. The new value
// can then go with the label although the change does not, as with a rating. Rows that keep the
// most common first value, such as an empty cell, do not count.
func (c *comparison) isRoutine(place int, changed []bool) bool {
	counts, common := map[uint64]int{}, uint64(0)
	for _, row := range c.before {
		x := math.Float64bits(row[place])
		counts[x]++
		if counts[x] > counts[common] {
			common = x
		}
	}
	var others tally
	for i, row := range c.before {
		if changed[i] || math.Float64bits(row[place]) != common {
			others.add(changed[i])
		}
	}
	return others.share() >= .75
}

type tally struct{ rows, changed float64 }

func (t *tally) add(changed bool) {
	t.rows++
	if changed {
		t.changed++
	}
}

func (t tally) share() float64 { return t.changed / max(t.rows, 1) }

func (t tally) logLikelihood() (sum float64) {
	for _, n := range []float64{t.changed, t.rows - t.changed} {
		if n > 0 {
			sum += n * math.Log(n/t.rows)
		}
	}
	return sum
}
