package leakage

import (
	"fmt"
	"math"
	"regexp"
	"slices"

	"choir.example/internal/data/schemas"
)

// changingNames matches the names of dates that every change to a row overwrites.
var changingNames = regexp.MustCompile(`(?i)updat|modif|edited|chang|clos(e|ing)|(^|[^a-z])last|` +
	`aktualis|ge(ä|ae)ndert|ac?tualiz|更新|修改|[变變]更|最[后後近]|关闭|關閉`)

// lateDate says why a suggested date must not become an input, or returns nil. It is stricter than
// difference: a date is also late if only some of the open rows lack it, as when a few orders still
// wait for their payment.
func (t *table) lateDate(c *column) *Finding {
	d := t.differenceIn(c, empty)
	if d.open.hits == d.open.rows || t.farAbove(d.open, d.labelled) ||
		t.clearlyAbove(d.open, d.labelled) {
		return new(d.finding())
	}
	if d := t.difference(c); d != nil {
		return new(d.finding())
	}
	// The name matters if the open rows were made from closed ones, by emptying some fields.
	late := t.movedDate(c)
	if late == nil && changingNames.MatchString(c.Name) {
		return &Finding{c.Name, "its name suggests that later changes overwrite it"}
	}
	return late
}

// isUsable reports whether open rows have a date, and enough labelled rows to learn from it.
func (t *table) isUsable(date *column) bool {
	return len(t.offsets(date, t.open)) > 0 &&
		float64(len(t.offsets(date, t.labelled))) > hardlyAny*float64(len(t.labelled))
}

// clearlyAbove reports whether a is significantly higher than b, by more than a tenth of the rows.
func (t *table) clearlyAbove(a, b share) bool {
	return a.rate() > b.rate()+.1 && t.significant(a, b, 1)
}

// movedDate finds a date whose offset from the row's time differs between open and labelled rows,
// as that of the last update does. It returns nil for any other column.
func (t *table) movedDate(c *column) *Finding {
	// slack is the relative change of an offset that the season or the carrier may explain.
	const slack = .25
	open, labelled := t.offsets(c, t.open), t.offsets(c, t.labelled)
	if len(open) == 0 || len(labelled) == 0 {
		return nil
	}
	quantile := func(q float64) float64 { return open[int(q*float64(len(open)-1))] }
	differs := func(low, high float64) bool {
		a, b := within(open, low, high), within(labelled, low*(1-slack), high*(1+slack))
		return t.farAbove(a, b) && t.clearlyAbove(a, b)
	}
	const reason = "it is much %s %s in the open rows than in the labelled rows"
	switch never := math.Inf(1); {
	// The last range finds a date that only a rare outcome moves. It has no counterpart below,
	// because orders with a short promise are seldom open.
	case differs(0, quantile(.5)), differs(0, quantile(.9)), differs(0, quantile(1)):
		return &Finding{c.Name, fmt.Sprintf(reason, "closer to", c.Since)}
	case differs(quantile(.5), never), differs(quantile(.1), never):
		return &Finding{c.Name, fmt.Sprintf(reason, "further from", c.Since)}
	}
	return nil
}

// offsets returns the sorted offsets of a date in the rows that have it, or nil for another column.
// An earlier date counts as 0, because it cannot record the outcome.
func (t *table) offsets(c *column, rows []*row) (sorted []float64) {
	k := slices.Index(t.dates, c)
	for _, r := range rows {
		if k >= 0 && !math.IsNaN(r.offsets[k]) {
			sorted = append(sorted, max(0, r.offsets[k]))
		}
	}
	slices.Sort(sorted)
	return sorted
}

func within(offsets []float64, low, high float64) share {
	s := share{rows: float64(len(offsets))}
	for _, x := range offsets {
		if low <= x && x <= high {
			s.hits++
		}
	}
	return s
}

// secondsBetween subtracts two values of a time column. It returns NaN if either is NaN.
func secondsBetween(start, end float64) float64 {
	if math.IsNaN(start + end) {
		return math.NaN()
	}
	return float64(schemas.StoredTime(end).Unix() - schemas.StoredTime(start).Unix())
}
