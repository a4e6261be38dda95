package leakage

import (
	"cmp"
	"math"
	"slices"
)

// movedDate finds a date whose distance from the row's time differs between open and labelled rows,
// as that of the last update does. An earlier date counts as 0: it cannot record an outcome.
func (x *comparison) movedDate(c *column) Finding {
	const minShift = .1 // fraction of the rows
	if c.Since == "" {
		return Finding{}
	}
	for days := float32(1) / 64; days < 512; days *= 2 {
		isLater := func(r *row) bool { return r.cells[c.at].number > days }
		a, b := shareOf(x.open, isLater), shareOf(x.labelled, isLater)
		if math.Abs(a.rate()-b.rate()) > minShift && (x.above(a, b) || x.above(b, a)) {
			return Finding{Column: c.Name, verdict: suspect,
				Reason: "its distance from " + c.Since + " differs between open and labelled rows"}
		}
	}
	return Finding{}
}

// isPlanned reports whether open rows have a date, and it lies after the end of the exports even in
// some labelled rows. A date that records an event, or that the outcome overwrites, cannot do that.
func (x *comparison) isPlanned(c *column) bool {
	const minRows = 3
	end := slices.MaxFunc(slices.Concat(x.labelled, x.open),
		func(a, b *row) int { return cmp.Compare(a.time, b.time) }).time
	offset := func(r *row) float64 { return float64(r.cells[c.at].number) * day }
	isAhead := func(r *row) bool { return r.time+offset(r) > end+day }
	lacks := func(r *row) bool { return math.IsNaN(offset(r)) }
	open := shareOf(x.open, lacks)
	return shareOf(x.labelled, isAhead).hits >= minRows && open.rate() < most &&
		!x.above(open, shareOf(x.labelled, lacks))
}
