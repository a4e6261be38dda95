package totals

import (
	"maps"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// Span is a first and a last day, counted from 1970.
type Span [2]int

// Days collects the days on which one import has lines. It is nil for a schema without totals.
type Days struct {
	calendar
	place int
	today int
	lines map[int]int // by day
}

// NewDays returns the collector for rows of a table that arrive at the given time.
func NewDays(table *schemas.Schema, now time.Time) *Days {
	if !schemas.HasTotals(table) {
		return nil
	}
	c := newCalendar(table.Zone(), table.History)
	return &Days{c, timePlace(table), wallOf(now.In(c.clock)).day(), map[int]int{}}
}

// Add notes the day of a line.
func (d *Days) Add(line schemas.Row) {
	if d == nil {
		return
	}
	if w, ok := d.wall(line[d.place]); ok && w.day() <= d.today {
		d.lines[w.day()]++
	}
}

// Spans returns the days that the import covers.
func (d *Days) Spans() []Span {
	if d == nil {
		return nil
	}
	return spansOf(d.lines)
}

// spansOf joins an import's days, given their numbers of lines. Late lines and wrong dates must not
// turn missing days into zeros. It therefore bridges neither a pause of over two weeks and ten usual
// gaps, nor one of over three days beside a day with under a tenth of the usual lines.
func spansOf(lines map[int]int) (spans []Span) {
	days, gaps := slices.Sorted(maps.Keys(lines)), []int{}
	var all, squares float64
	for i, d := range days {
		n := float64(lines[d])
		gaps, all, squares = append(gaps, d-days[max(i-1, 0)]), all+n, squares+n*n
	}
	maxGap := 15
	if len(days) > 7 { // fewer days have no usual gap
		maxGap = max(maxGap, 10*slices.Sorted(slices.Values(gaps))[len(gaps)/2])
	}
	isStray := func(d int) bool { return 10*float64(lines[d]) < squares/all }
	for i, d := range days {
		if i == 0 || gaps[i] > maxGap || gaps[i] > 4 && (isStray(d) || isStray(days[i-1])) {
			spans = append(spans, Span{d, d})
		}
		spans[len(spans)-1][1] = d
	}
	return spans
}
