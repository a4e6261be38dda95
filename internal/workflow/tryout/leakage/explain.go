package leakage

import (
	"cmp"
	"math"
	"slices"
)

// explains reports whether the shop or the calendar explains a difference, so that the column is
// not late.
func (t *table) explains(d *difference) bool {
	if rows := t.unfinished(d); rows != nil {
		t = t.without(func(r *row) bool { return rows[r] })
	}
	switch {
	case t.followsShop(d):
		return true
	case t.differsAtTheSameTime(d):
		return false
	// In a file that is sorted by its label, it is the late columns that come in runs.
	case t.time == nil && comesInRuns(t.label, t.labelled):
		return false
	case t.hasSimilarPeriod(d, min(len(t.open), len(t.labelled)/longPeriods)):
		return true
	}
	// A month, a year or a shop's name can have a value that no labelled row has.
	return !slices.ContainsFunc(d.values, d.column.isBlank) &&
		(comesInRuns(d.column, t.labelled) || t.hasConstantPeriod(d.column) ||
			comesInRuns(d.column, t.byShop) && !comesInRuns(t.label, t.byShop))
}

// A period is long if it has at least the fraction 1/longPeriods of the labelled rows.
const longPeriods = 20

// hasConstantPeriod reports whether a value that most labelled rows lack fills a long period of
// them. It finds a month in a file that is only partly in order.
func (t *table) hasConstantPeriod(c *column) bool {
	n, counts := len(t.labelled), make([]int, len(c.values))
	for _, r := range t.labelled {
		counts[r.values[c.at]]++
	}
	for value, count := range counts {
		if c.isBlank(int32(value)) || count < n/longPeriods || 2*count > n {
			continue
		}
		constant := &difference{column: c, values: []int32{int32(value)}, open: share{1, 1},
			labelled: share{float64(count), float64(n)}}
		if t.hasSimilarPeriod(constant, n/longPeriods) {
			return true
		}
	}
	return false
}

// resemblesOpen reports whether a rate is much nearer to the open rows' than to the labelled rows'.
func (d *difference) resemblesOpen(rate float64) bool {
	return d.open.rate()-rate <= (d.open.rate()-d.labelled.rate())/4
}

// followsShop reports whether the open rows resemble the labelled rows of their own shops. Open
// rows whose shop is unknown may come from any one shop.
func (t *table) followsShop(d *difference) bool {
	shops := map[string]share{}
	for _, r := range t.labelled {
		s := shops[r.shop]
		shops[r.shop] = share{s.hits + d.shareOf([]*row{r}).hits, s.rows + 1}
	}
	unknown := d.labelled.rate()
	for _, s := range shops {
		if t.significant(s, d.labelled.without(s), float64(len(shops))) {
			unknown = max(unknown, s.rate())
		}
	}
	expected := 0.0
	for _, r := range t.open {
		if s, known := shops[r.shop]; known {
			expected += s.rate()
		} else {
			expected += unknown
		}
	}
	return d.resemblesOpen(expected / d.open.rows)
}

// differsAtTheSameTime pairs open rows with the labelled rows that follow them in time, and reports
// whether the difference remains. The calendar cannot cause such a difference.
func (t *table) differsAtTheSameTime(d *difference) bool {
	var open, next []*row
	paired := map[int]bool{}
	for _, r := range t.open {
		at, _ := slices.BinarySearchFunc(t.labelled, r.time,
			func(other *row, time float64) int { return cmp.Compare(other.time, time) })
		if !math.IsNaN(r.time) && at < len(t.labelled) && !paired[at] {
			open, next, paired[at] = append(open, r), append(next, t.labelled[at]), true
		}
	}
	return len(open) >= minOpenRows && t.farAbove(d.shareOf(open), d.shareOf(next))
}

// hasSimilarPeriod reports whether some run of consecutive labelled rows resembles the open rows,
// and not by chance (a scan statistic). Examples are the weeks between two promotions, and the time
// since a column was introduced. No run starts in the newest tenth of the rows, because those may
// be unfinished although they have a label. If open rows hold one value, its run must have ended:
// otherwise the column is late or discontinued, and of no use for predictions either way.
func (t *table) hasSimilarPeriod(d *difference, minRows int) bool {
	n := len(t.labelled)
	if len(d.values) == 1 && !d.others && d.open.rate() >= nearlyAll {
		n -= len(t.newestLike(d))
	}
	before := make([]float64, n+1) // the number of hits before each row
	for i := range n {
		before[i+1] = before[i] + d.shareOf(t.labelled[i:i+1]).hits
	}
	all := share{before[n], float64(n)}
	for length := max(minOpenRows, minRows); length < n; length += length / 2 {
		run := share{rows: float64(length)}
		for start := 0; start+max(length, n/10) <= n; start++ {
			run.hits = max(run.hits, before[start+length]-before[start])
		}
		if d.resemblesOpen(run.rate()) &&
			t.significant(run, all.without(run), float64(n)/run.rows) {
			return true
		}
	}
	return false
}

// comesInRuns reports whether a column's value changes from one row to the next far less often than
// it would in shuffled rows (the runs test of Wald and Wolfowitz).
func comesInRuns(c *column, rows []*row) bool {
	const minExpected, maxRatio = 20, .2
	counts, changes := make([]float64, len(c.values)), 0.0
	for i, r := range rows {
		counts[r.values[c.at]]++
		if i > 0 && r.values[c.at] != rows[i-1].values[c.at] {
			changes++
		}
	}
	n, expected := float64(len(rows)), 0.0
	for _, count := range counts {
		expected += count * (n - count) / n
	}
	return expected >= minExpected && changes <= maxRatio*expected
}
