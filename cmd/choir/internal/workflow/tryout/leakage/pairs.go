package leakage

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/eval/livequality"
)

// pairs returns the rows that are both open and labelled: those with the same key, shop and time.
// Without a key or a group, all inputs must be the same.
func (t *table) pairs() (open, labelled []*row) {
	columns := t.keys
	if !slices.ContainsFunc(columns, func(c *column) bool { return !c.absent }) {
		columns = t.inputs
	}
	columns = slices.Concat(columns, []*column{t.shop, t.time})
	identity := func(r *row) string {
		var sums []uint32
		for _, c := range columns {
			if c != nil && !c.absent {
				sums = append(sums, r.cells[c.at].sum)
			}
		}
		return fmt.Sprint(sums)
	}
	matches := map[string][]*row{}
	for _, r := range t.labelled {
		id := identity(r)
		matches[id] = append(matches[id], r)
	}
	for _, r := range t.open {
		if same := matches[identity(r)]; len(same) == 1 {
			open, labelled = append(open, r), append(labelled, same[0])
		}
	}
	return open, labelled
}

// reviewPairs returns the inputs that changed under the same key, by the prediction log's rule.
// If there are none, the pairs are copies. Copies that share one label are open orders in the
// labelled export, and leave the comparison. Copies that carry different outcomes are not open.
func (t *table) reviewPairs(r *Report) map[*column]Finding {
	open, labelled := t.pairs()
	if len(open) < minOpenRows {
		return nil
	}
	changes, labels, stable := map[*column]Finding{}, t.labelsOf(labelled), 0
	first, changed := make([]float64, len(open)), make([]bool, len(open))
	for _, c := range t.inputs {
		for i := range open {
			before, after := open[i].cells[c.at].sum, labelled[i].cells[c.at].sum
			first[i], changed[i] = float64(before), before != after && !c.absent
		}
		change, isLate := labels.Describe(c.Name, first, changed)
		if isLate && (change.Where != "" || len(open) >= livequality.MinRows) {
			changes[c] = Finding{c.Name, change.String(), late, "changes under the same key"}
		} else if change.Share <= 1-nearlyAll {
			stable++
		}
	}
	sameLabel := func(a, b *row) bool { return t.label.value(a) == t.label.value(b) }
	switch {
	case 4*stable < len(t.inputs): // the key names other rows in each file, as a row number does
		return nil
	case len(changes) > 0:
	case slices.ContainsFunc(labelled, func(r *row) bool { return !sameLabel(r, labelled[0]) }):
		r.Closed = 2*len(open) > len(t.open) && slices.EqualFunc(open, labelled, sameLabel)
	case t.time != nil || t.keys != nil: // otherwise different orders can look the same
		copies := map[*row]bool{}
		for _, one := range labelled {
			copies[one] = true
		}
		r.Unfinished = len(copies)
		r.unfinishedAges = t.agesOf(labelled)
		t.labelled = slices.DeleteFunc(t.labelled, func(r *row) bool { return copies[r] })
	}
	return changes
}

// agesOf returns the seconds from each dated row to the newest labelled row, in increasing order.
func (t *table) agesOf(rows []*row) (ages []float64) {
	newest := math.Inf(-1)
	for _, r := range t.labelled {
		if r.time > newest { // false for NaN
			newest = r.time
		}
	}
	for _, r := range rows {
		if !math.IsNaN(r.time) {
			ages = append(ages, newest-r.time)
		}
	}
	slices.Sort(ages)
	return ages
}
