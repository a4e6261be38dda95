package totals

import (
	"maps"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// Days collects the days on which one file has lines. For a file with several shops, it takes the
// lines of all of them, so that a quiet shop gets zeros. It is nil for a schema without totals.
type Days struct {
	calendar
	place    int
	today    int
	lines    map[int]int      // by day
	closings map[int]wallTime // the time of each day's last line
}

// NewDays returns the collector for rows of a table that arrive at the given time.
func NewDays(table *schemas.Schema, now time.Time) *Days {
	if table.Problem() != schemas.Totals {
		return nil
	}
	c := newCalendar(table.Zone(), table.History)
	return &Days{calendar: c, place: timePlace(table), today: wallOf(now.In(c.clock)).day(),
		lines: map[int]int{}, closings: map[int]wallTime{}}
}

// Add notes the time of a line.
func (d *Days) Add(line schemas.Row) {
	if d != nil {
		d.AddTime(line[d.place])
	}
}

// AddTime is like Add, given the value of the line's time column.
func (d *Days) AddTime(stored float64) {
	if w, ok := d.wall(stored); ok && w.day() <= d.today {
		d.lines[w.day()]++
		d.closings[w.day()] = max(d.closings[w.day()], w)
	}
}

// Spans returns the days that the file covers.
func (d *Days) Spans() []Span {
	if d == nil {
		return nil
	}
	spans := spansOf(d.lines)
	for i := range spans {
		s := &spans[i]
		for at := max(s.First, s.Last-7*closingWeeks); at <= s.Last; at++ {
			closing := noLine
			if w, ok := d.closings[at]; ok {
				closing = int(w % day / minute)
			}
			s.Closings = append(s.Closings, closing)
		}
	}
	return spans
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
			spans = append(spans, Span{First: d})
		}
		spans[len(spans)-1].Last = d
	}
	return spans
}
