package leakage

import (
	"fmt"
	"slices"
)

// copies pairs open rows with the labelled rows that have the same time, group and inputs. The keys
// of the result are labelled rows.
func (t *table) copies() map[*row]*row {
	identity := func(r *row) string {
		values := slices.Clone(r.values)
		for k, c := range t.all {
			if c.absent || c == t.label {
				values[k] = empty
			}
		}
		return fmt.Sprint(r.time, values)
	}
	open, pairs := map[string]*row{}, map[*row]*row{}
	for _, r := range t.open {
		open[identity(r)] = r
	}
	for _, r := range t.labelled {
		if same := open[identity(r)]; same != nil {
			pairs[r] = same
		}
	}
	return pairs
}

// reviewCopies handles rows that are both labelled and open. If they share one label, the export
// includes its open orders, which then leave the comparison. If they carry different outcomes, the
// open rows are not open.
func (t *table) reviewCopies(r *Report) {
	pairs, labels, withOutcome := t.copies(), map[int32]bool{}, 0
	for labelled, open := range pairs {
		label := labelled.values[t.label.at]
		labels[label] = true
		if label == open.values[t.label.at] {
			withOutcome++
		}
	}
	switch {
	case len(labels) > 1 && withOutcome == len(pairs) && 2*len(pairs) > len(t.open):
		r.Checked, r.Closed = false, true
	// Without a time or a group, different orders can look the same.
	case len(labels) == 1 && len(pairs) >= minOpenRows && (t.time != nil || t.group != nil):
		r.Unfinished = len(pairs)
		*t = *t.without(func(r *row) bool { return pairs[r] != nil })
	}
}

// without returns a copy of the table that lacks some labelled rows.
func (t table) without(drop func(*row) bool) *table {
	t.labelled = slices.DeleteFunc(slices.Clone(t.labelled), drop)
	t.byShop = slices.DeleteFunc(slices.Clone(t.byShop), drop)
	return &t
}

// newestLike returns the labelled rows since the point from which they look like the open rows.
func (t *table) newestLike(d *difference) []*row {
	middle := (d.open.rate() + d.labelled.rate()) / 2
	start, excess, highest := len(t.labelled), 0.0, 0.0
	for i := len(t.labelled) - 1; i >= 0; i-- {
		if excess += d.shareOf(t.labelled[i:i+1]).hits - middle; excess > highest {
			start, highest = i, excess
		}
	}
	return t.labelled[start:]
}

// unfinished returns the newest labelled rows if they look like the open rows and, unlike the older
// rows, nearly all have the same label. They are then still waiting for their outcome.
func (t *table) unfinished(d *difference) map[*row]bool {
	newest := map[*row]bool{}
	for _, r := range t.newestLike(d) {
		newest[r] = true
	}
	if t.labelTie(func(r *row) bool { return newest[r] }) < nearlyAll {
		return nil
	}
	return newest
}

// labelTie looks for a label that the chosen labelled rows have far more often than the others. It
// returns the fraction of the chosen rows that have it, or 0 if there is no such label.
func (t *table) labelTie(chosen func(*row) bool) (rate float64) {
	all, own := make([]float64, len(t.label.values)), make([]float64, len(t.label.values))
	rows := 0.0
	for _, r := range t.labelled {
		all[r.values[t.label.at]]++
		if chosen(r) {
			own[r.values[t.label.at]]++
			rows++
		}
	}
	for label, hits := range own {
		s := share{hits, rows}
		if t.farAbove(s, share{all[label], float64(len(t.labelled))}.without(s)) {
			rate = max(rate, s.rate())
		}
	}
	return rate
}
