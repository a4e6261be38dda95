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

// Labels holds the labels of some rows. It tests whether changes go with them, without a model.
type Labels struct {
	values []float64
	ranges []labelRange
	groups int
}

// NewLabels takes each row's value of the label column, and the number of independent rows.
func NewLabels(label *schemas.Column, values []float64, groups int) Labels {
	return Labels{values, labelRanges(label, values), groups}
}

func labelRanges(label *schemas.Column, values []float64) (all []labelRange) {
	values = slices.DeleteFunc(slices.Clone(values), math.IsNaN)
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

// Describe says how often a column changed. `first` holds each row's value before any change.
// `suspect` is false if the changes look like corrections.
func (l Labels) Describe(column string, first []float64, changed []bool) (_ Change, suspect bool) {
	change := l.Associate(column, changed)
	return change, change.Where != "" || change.Share >= minRoutine && isRoutine(first, changed)
}

// Associate finds the labels whose rows changed clearly more often than the others, if any.
func (l Labels) Associate(column string, changed []bool) Change {
	var all tally
	for _, one := range changed {
		all.add(one)
	}
	change, strongest := Change{Column: column, Share: all.share()}, float64(minEvidence)
	if all.changed == 0 {
		return change
	}
	for _, r := range l.ranges {
		var in tally
		for i, label := range l.values {
			if label >= r.low && label <= r.high {
				in.add(changed[i])
			}
		}
		out := tally{all.rows - in.rows, all.changed - in.changed}
		g := GStatistic(in.changed, in.rows, out.changed, out.rows)
		g *= float64(l.groups) / all.rows // the rows of a group change together
		if g > strongest && in.share()-out.share() >= minExcess {
			change, strongest = Change{column, in.share(), r.text, out.share(), false}, g
		}
	}
	return change
}

// isRoutine reports whether most of a column's values arrive after the prediction. The new value
// can then go with the label although the change does not, as with a rating. Rows that keep the
// most common first value, such as an empty cell, do not count.
func isRoutine(first []float64, changed []bool) bool {
	counts, common := map[uint64]int{}, uint64(0)
	for _, value := range first {
		x := math.Float64bits(value)
		counts[x]++
		if counts[x] > counts[common] {
			common = x
		}
	}
	var others tally
	for i, value := range first {
		if changed[i] || math.Float64bits(value) != common {
			others.add(changed[i])
		}
	}
	return others.share() >= .75
}

// GStatistic measures the evidence that the rates a/rowsA and b/rowsB differ. With equal rates, it
// exceeds x with a probability of about exp(-x/2) at most.
func GStatistic(a, rowsA, b, rowsB float64) float64 {
	apart := tally{rowsA, a}.logLikelihood() + tally{rowsB, b}.logLikelihood()
	return 2 * (apart - tally{rowsA + rowsB, a + b}.logLikelihood())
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
