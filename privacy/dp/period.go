package dp

import (
	"encoding/json"
	"errors"
	"iter"
	"math"
	"slices"
	"sort"
	"time"
)

// A Day is a UTC day, counted from 1 January 1970. Privacy budgets are tracked per Day.
type Day int32

const daySeconds = 24 * 60 * 60

// DayOf returns the UTC day that contains t. Times before 1970 map to day 0.
func DayOf(t time.Time) Day { return Day(min(max(t.Unix()/daySeconds, 0), math.MaxInt32)) }

// Start returns midnight UTC at the start of the day.
func (d Day) Start() time.Time { return time.Unix(int64(d)*daySeconds, 0).UTC() }

// String returns the date, such as 2026-12-31.
func (d Day) String() string { return d.Start().Format(time.DateOnly) }

// A Window is the half-open range of days [From, To). The zero Window means all days, past and
// future.
type Window struct{ From, To Day }

// All reports whether w is the zero Window, which means all days.
func (w Window) All() bool { return w == Window{} }

// Holds reports whether a day is in the window.
func (w Window) Holds(d Day) bool { return w.All() || w.From <= d && d < w.To }

// bounds returns the window's first day and the day after its last. An empty window is invalid and
// is treated as all days, so that it cannot be used to avoid spending privacy budget.
func (w Window) bounds() (from, to Day) {
	if w.From < 0 || w.From >= w.To {
		return 0, math.MaxInt32
	}
	return w.From, w.To
}

// Counts holds a counter for each day, such as how often a privacy cost was charged to that day's
// rows. Counters start at 0 and saturate at maxCount. The Raise method modifies a Counts in place,
// whereas Add and Max return a new one.
//
// To save memory, Counts stores only the days whose count differs from the previous day's. For
// example, if a daily job reads the last n days, the size of its Counts stops growing after 2n
// days.
type Counts struct{ steps []step }

// A step marks a day on which the count in a Counts changes. The count is n from that day until the
// day of the next step. The last step always has the count 0.
type step struct {
	day Day
	n   int32
}

// maxCount is the maximum value of a day's counter in Counts. If a counter reaches it, an Account
// treats that day's privacy cost as Infinite.
const maxCount = math.MaxInt32

// IsZero reports whether all counts are 0.
func (c Counts) IsZero() bool { return len(c.steps) == 0 }

// after returns the index in c.steps of the first change of the count after day d.
func (c Counts) after(d Day) int {
	return sort.Search(len(c.steps), func(i int) bool { return c.steps[i].day > d })
}

// On returns the count for day d.
func (c Counts) On(d Day) int64 {
	if i := c.after(d); i > 0 {
		return int64(c.steps[i-1].n)
	}
	return 0
}

// Most returns the largest count of any day in w.
func (c Counts) Most(w Window) int64 {
	from, to := w.bounds()
	highest := c.On(from)
	for _, s := range c.steps[c.after(from):c.after(to-1)] {
		highest = max(highest, int64(s.n))
	}
	return highest
}

// Runs iterates over the ranges of consecutive days in w that have the same count, yielding each
// range and its count.
func (c Counts) Runs(w Window) iter.Seq2[Window, int64] {
	return func(yield func(Window, int64) bool) {
		from, end := w.bounds()
		for _, to := range append(c.changes(nil, w), end) {
			if !yield(Window{from, to}, c.On(from)) {
				return
			}
			from = to
		}
	}
}

// Clone returns a deep copy of c.
func (c Counts) Clone() Counts { return Counts{slices.Clone(c.steps)} }

// Add returns a copy of c with n added to each day of w. A negative n is invalid and is treated as
// maxCount.
func (c Counts) Add(w Window, n int64) Counts {
	c = c.Clone()
	c.Raise(w, n)
	return c
}

// Raise is like Add but modifies c in place, which avoids copying the counts of the days before w.
// It invalidates any shallow copies of c; use Clone to make an independent copy.
func (c *Counts) Raise(w Window, n int64) {
	if n < 0 || n > maxCount {
		n = maxCount
	}
	first, end := w.bounds()
	i, j := c.after(first-1), c.after(end)
	// Rebuild the affected part of c.steps, starting at the last entry before the window.
	// Counts.set needs that entry to detect whether the count changes on the window's first day.
	before := max(i-1, 0)
	part := Counts{append(make([]step, 0, j-before+2), c.steps[before:i]...)}
	part.set(first, c.On(first)+n)
	for _, s := range c.steps[c.after(first):c.after(end-1)] {
		part.set(s.day, int64(s.n)+n)
	}
	part.set(end, c.On(end))
	c.steps = slices.Replace(c.steps, before, j, part.steps...)
	if c.IsZero() {
		*c = Counts{}
	}
}

// set records that the count is n from day d onwards. It does nothing if the latest count is
// already n. Calls must be in order of day.
func (c *Counts) set(d Day, n int64) {
	last, now := int32(0), int32(min(n, maxCount))
	if len(c.steps) > 0 {
		last = c.steps[len(c.steps)-1].n
	}
	if now != last {
		c.steps = append(c.steps, step{d, now})
	}
}

// changes appends to `days` each day in w whose count differs from the previous day's. It never
// appends the first day of w.
func (c Counts) changes(days []Day, w Window) []Day {
	from, to := w.bounds()
	for _, s := range c.steps[c.after(from):c.after(to-1)] {
		days = append(days, s.day)
	}
	return days
}

// Max returns the day-by-day maximum of c and d.
func (c Counts) Max(d Counts) Counts {
	return c.merge(d, func(m, n int64) int64 { return max(m, n) })
}

// merge combines c and d by applying the function `by` to their counts for each day.
func (c Counts) merge(d Counts, by func(a, b int64) int64) (both Counts) {
	var days []Day
	for _, s := range slices.Concat(c.steps, d.steps) {
		days = append(days, s.day)
	}
	slices.Sort(days)
	for _, day := range days {
		both.set(day, by(c.On(day), d.On(day)))
	}
	return both
}

// MarshalJSON encodes c as an array with two numbers for each change: the days since the previous
// change, and the new count.
func (c Counts) MarshalJSON() ([]byte, error) {
	flat, last := make([]int32, 0, 2*len(c.steps)), Day(0)
	for _, s := range c.steps {
		flat, last = append(flat, int32(s.day-last), s.n), s.day
	}
	return json.Marshal(flat)
}

// UnmarshalJSON accepts only what MarshalJSON writes.
func (c *Counts) UnmarshalJSON(text []byte) error {
	var flat []int32
	if err := json.Unmarshal(text, &flat); err != nil {
		return err
	}
	var read Counts
	day := int64(0)
	for i := 0; i+1 < len(flat); i += 2 {
		day += int64(flat[i])
		if flat[i] < 0 || flat[i] == 0 && i > 0 || flat[i+1] < 0 || day > math.MaxInt32 {
			break
		}
		read.set(Day(day), int64(flat[i+1]))
	}
	if 2*len(read.steps) != len(flat) || read.On(math.MaxInt32) != 0 {
		return errors.New("the per-day counts are damaged")
	}
	*c = read
	return nil
}
