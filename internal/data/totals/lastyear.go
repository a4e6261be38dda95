package totals

import (
	"math"
	"slices"
)

// Smoothed is the smoothing of one series up to an origin.
type Smoothed struct {
	level, error float64
	from         int // the step of index[0]
	index        []float64
}

// Smooth fits a series, which must have sold by the origin.
func (r *Recipe) Smooth(t *Table, s *Series, origin int) Smoothed {
	f := t.fit(s, origin, r.low)
	defer spareFits.Put(f)
	return Smoothed{f.Level, f.Error, f.from, slices.Clone(f.Index)}
}

// At returns the forecast for a step after the origin, and its typical error.
func (m Smoothed) At(step int) (value, scale float64) {
	factor := m.index[(step-m.from)%len(m.index)]
	return m.level * factor, m.error * math.Sqrt(factor)
}

// Year returns the number of steps in 52 weeks, so that weekdays stay aligned.
func (t *Table) Year() int { return max(int(364*day/t.length), 1) }

// LastYear holds the smoothing of a series and of its shop, one year before an origin.
type LastYear struct {
	table     *Table
	series    *Series
	own, shop Smoothed // each is zero if it had too few steps
}

// HasLastYear reports whether the shop had enough steps one year before an origin.
func (t *Table) HasLastYear(origin int) bool { return t.hasLastYear(t.all, origin) }

func (t *Table) hasLastYear(s *Series, origin int) bool {
	const minSteps = 8
	return len(s.totals) > 0 && int(s.totals[0].step)+minSteps <= origin-t.Year()
}

// LastYear fits a series as it was known one year before the origin.
func (r *Recipe) LastYear(t *Table, s *Series, origin int) LastYear {
	l := LastYear{table: t, series: s}
	if t.hasLastYear(t.all, origin) {
		l.shop = r.Smooth(t, t.all, origin-t.Year())
	}
	if t.hasLastYear(s, origin) {
		l.own = r.Smooth(t, s, origin-t.Year())
	}
	return l
}

// Ratio returns the factor by which smoothing missed a step one year earlier, shrunk to the shop's
// factor. It is 1 if that is unknown.
func (l LastYear) Ratio(step int) float64 {
	const maxRatio = 5
	t := l.table
	step -= t.Year()
	if l.shop.index == nil || !t.isOpen(step) {
		return 1
	}
	said, _ := l.shop.At(step)
	if said <= 0 {
		return 1
	}
	ratio := t.Total(t.all, step) / said
	if l.own.level > 0 {
		said, _ = l.own.At(step)
		ratio = (max(t.Total(l.series, step), 0) + l.own.error*ratio) / (said + l.own.error)
	}
	return min(ratio, maxRatio)
}
