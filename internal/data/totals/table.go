package totals

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Table holds one node's totals. It never changes, and is safe for concurrent use.
type Table struct {
	Coverage
	layout  // of the lines
	history *schemas.History
	series  []*Series // sorted by name
	byID    map[uint64]*Series
	points  int // the size of all series, in units of 8 bytes
	from    int // Builder.Shrink has dropped the steps before this one

	// These slices have one element for each step from Coverage.first.
	shop      []float64 // the sum of all series
	closed    []bool    // whether the shop was closed
	openSteps []int     // the number of known steps so far at which it was not

	// shopPlans holds, by step, each plan that all items share, such as a holiday. Others are nil.
	shopPlans []map[int]float64

	all     *Series // the sum of all series
	seasons *seasonCache
	blocks  []Block
	thinned uint64 // one in this many totals is an example
}

// Series is the sales of one item.
type Series struct {
	// Names holds its value in each column of History.By[0]. A name is empty if all of its lines were
	// stored before the table kept ids.
	Names []string

	id     uint64
	row    schemas.Row // the hashed ids and the attributes
	oldest wallTime
	whole  bool
	totals points[float32] // without zeros, and never empty
	plans  []points[float64]
	groups []*Series // for the further entities
}

// Schema returns the schema of the lines.
func (t *Table) Schema() *schemas.Schema { return t.schema }

// HasSeriesOf reports whether a history has the table's series and steps.
func (t *Table) HasSeriesOf(h *schemas.History) bool {
	return h.By[0] == t.history.By[0] && newCalendar("", h).length == t.length
}

// Range returns the smallest and the largest total.
func (t *Table) Range() (low, high float64) {
	for _, s := range t.series {
		for _, p := range s.totals {
			low, high = min(low, float64(p.value)), max(high, float64(p.value))
		}
	}
	return low, high
}

// Bytes estimates the table's memory, including spare capacity.
func (t *Table) Bytes() int64 {
	return 10*int64(t.points) + int64(len(t.byID))*int64(256+8*t.schema.Values())
}

// With returns the same totals with newer notes, or nil if the coverage has other steps.
func (t *Table) With(c Coverage) *Table {
	if c.first != t.first || c.offset != t.offset || !slices.Equal(c.arrived, t.arrived) {
		return nil
	}
	next := *t
	next.Coverage = c
	return &next
}

// Digest returns a hash of a line, or 0 if the line cannot enter a total with this coverage.
func (b *Builder) Digest(line schemas.Row) uint64 { return b.t.Digest(line) }

// Digest is like Builder.Digest.
func (t *Table) Digest(line schemas.Row) uint64 {
	if w, ok := t.wall(line[t.time]); ok && t.isKnown(t.stepOf(w)) {
		return HashOf(line)
	}
	return 0
}

// Active returns the series that a forecast after the given step includes, sorted by name.
func (t *Table) Active(origin int) []*Series {
	return slices.DeleteFunc(slices.Clone(t.series), func(s *Series) bool { return !t.IsActive(s, origin) })
}

// IsActive reports whether a series has sold in the last 91 open days up to a step, or in the last
// 13 steps if they are longer. It reads no later sale, so training sees the items that forecasts do.
func (t *Table) IsActive(s *Series, origin int) bool {
	idle, sold := t.idle(s, origin)
	return sold && idle < max(int(91*day/t.length), 13)
}

// idle returns the number of open steps after a series' last sale, up to the given step.
func (t *Table) idle(s *Series, origin int) (steps int, sold bool) {
	n := s.totals.until(origin)
	if n == 0 {
		return 0, false
	}
	return t.openSteps[min(origin, t.End()-1)-t.first] - t.openSteps[int(s.totals[n-1].step)-t.first], true
}

// Total returns the total of a step, or NaN if the step does not count; see isOpen. A nil series
// has sold nothing.
func (t *Table) Total(s *Series, step int) float64 {
	if !t.isOpen(step) || step < t.from {
		return math.NaN()
	}
	if s != nil {
		if n := s.totals.until(step); n > 0 && int(s.totals[n-1].step) == step {
			return float64(s.totals[n-1].value)
		}
	}
	return 0
}

// plan returns a series' plan number k at a step. A step without lines has the shop's value or else
// the series' previous one. A missing value would tell the model that nothing was sold.
func (t *Table) plan(s *Series, k, step int) float64 {
	if value, shared := t.shopPlans[k][step]; shared {
		return value
	}
	if n := s.plans[k].until(step); n > 0 {
		return s.plans[k][n-1].value
	}
	return math.NaN()
}

// planWindow is the number of steps from which a plan's usual value and its mean are taken.
const planWindow = 28

// usualPlan returns the most frequent recent value of a plan, and of those the newest.
func (t *Table) usualPlan(s *Series, k int) float64 {
	counts, usual := map[uint64]int{}, math.Float64bits(math.NaN())
	for step := max(t.End()-planWindow, int(s.totals[0].step)); step < t.End(); step++ {
		value := math.Float64bits(t.plan(s, k, step))
		if counts[value]++; counts[value] >= counts[usual] {
			usual = value
		}
	}
	return math.Float64frombits(usual)
}

// write sets a row of the lines' schema to a series' total. A later step gets the usual plans.
func (t *Table) write(row schemas.Row, s *Series, step int) {
	copy(row, s.row)
	t.setTime(row, &t.Coverage, step)
	row[t.label] = t.Total(s, step)
	for k, place := range t.plans {
		switch {
		case place < 0:
		case step < t.End():
			row[place] = t.plan(s, k, step)
		default:
			row[place] = t.usualPlan(s, k)
		}
	}
}
