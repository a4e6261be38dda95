package totals

import (
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
)

// Span is a first and a last day, counted from 1970.
type Span [2]int

// Days collects the days on which one import has lines. It is nil for a schema without totals.
type Days struct {
	calendar
	place int
	has   map[int]bool
}

// NewDays returns the collector for rows of a table.
func NewDays(table *schemas.Schema) *Days {
	if !schemas.HasTotals(table) {
		return nil
	}
	return &Days{newCalendar(table.Zone(), table.History), timePlace(table), map[int]bool{}}
}

// Add notes the day of a line.
func (d *Days) Add(line schemas.Row) {
	if d == nil {
		return
	}
	if w, ok := d.wall(line[d.place]); ok {
		d.has[w.day()] = true
	}
}

// Spans returns the days that the import covers.
func (d *Days) Spans() []Span {
	if d == nil {
		return nil
	}
	return spansOf(d.has)
}

// spansOf joins an import's days from the first to the last, except across a pause of over two weeks
// and ten usual gaps. One late line or wrong date must not turn months of missing data into zeros.
func spansOf(has map[int]bool) (spans []Span) {
	days, gaps := slices.Sorted(maps.Keys(has)), []int{0}
	for i := 1; i < len(days); i++ {
		gaps = append(gaps, days[i]-days[i-1])
	}
	slices.Sort(gaps)
	maxGap := 15
	if len(days) > 7 { // fewer days have no usual gap
		maxGap = max(maxGap, 10*gaps[len(gaps)/2])
	}
	for i, d := range days {
		if i == 0 || d-days[i-1] > maxGap {
			spans = append(spans, Span{d, d})
		}
		spans[len(spans)-1][1] = d
	}
	return spans
}
