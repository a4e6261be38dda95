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

// A Day is a period: a UTC day, counted from 1 January 1970.
type Day int32

const daySeconds = 24 * 60 * 60

// DayOf returns the day of a time after 1970.
func DayOf(t time.Time) Day { return Day(min(max(t.Unix()/daySeconds, 0), math.MaxInt32)) }

// Start returns the day's first moment.
func (d Day) Start() time.Time { return time.Unix(int64(d)*daySeconds, 0).UTC() }

// String returns the date, such as 2026-12-31.
func (d Day) String() string { return d.Start().Format(time.DateOnly) }

// A Window is the days from From up to, but without, To. The zero Window is all days, for ever.
type Window struct{ From, To Day }

// All reports whether the window stands for all days.
func (w Window) All() bool { return w == Window{} }

// Holds reports whether a day is in the window.
func (w Window) Holds(d Day) bool { return w.All() || w.From <= d && d < w.To }

// bounds returns the window with explicit ends. A window without days is invalid, and counts as
// all days, so that it cannot make anything free.
func (w Window) bounds() (from, to Day) {
	if w.From < 0 || w.From >= w.To {
		return 0, math.MaxInt32
	}
	return w.From, w.To
}

// Counts has a number for each day, at first 0. It stores only the days on which the number
// changes, so a job that runs daily for years takes no more room than after two windows. Only
// Raise changes it; other changes return a new one. Numbers saturate at MostCount.
type Counts struct{ steps []step }

// A step gives the number from its day until the next step. The last step's number is 0.
type step struct {
	day Day
	n   int32
}

// MostCount is the largest number in Counts. An Account takes it as Infinite.
const MostCount = math.MaxInt32

// IsZero reports whether all numbers are 0.
func (c Counts) IsZero() bool { return len(c.steps) == 0 }

// after returns the index of the first step after a day.
func (c Counts) after(d Day) int {
	return sort.Search(len(c.steps), func(i int) bool { return c.steps[i].day > d })
}

// On returns the number of a day.
func (c Counts) On(d Day) int64 {
	if i := c.after(d); i > 0 {
		return int64(c.steps[i-1].n)
	}
	return 0
}

// Most returns the largest number in a window.
func (c Counts) Most(w Window) int64 {
	from, to := w.bounds()
	highest := c.On(from)
	for _, s := range c.steps[c.after(from):c.after(to-1)] {
		highest = max(highest, int64(s.n))
	}
	return highest
}

// Runs yields the runs of days in a window that have the same number, with that number.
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

// Clone returns a copy that shares no memory.
func (c Counts) Clone() Counts { return Counts{slices.Clone(c.steps)} }

// Add adds n to each day of a window. A negative n is invalid and counts as MostCount.
func (c Counts) Add(w Window, n int64) Counts {
	c = c.Clone()
	c.Raise(w, n)
	return c
}

// Raise is Add in place, so the days before the window cost no time. It spoils all copies of the
// counts that Clone has not made.
func (c *Counts) Raise(w Window, n int64) {
	if n < 0 || n > MostCount {
		n = MostCount
	}
	first, end := w.bounds()
	i, j := c.after(first-1), c.after(end)
	before := max(i-1, 0) // set compares with the step before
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

// set appends a step, unless the number stays the same.
func (c *Counts) set(d Day, n int64) {
	last, now := int32(0), int32(min(n, MostCount))
	if len(c.steps) > 0 {
		last = c.steps[len(c.steps)-1].n
	}
	if now != last {
		c.steps = append(c.steps, step{d, now})
	}
}

// changes appends the days in a window, after its first, on which the number changes.
func (c Counts) changes(days []Day, w Window) []Day {
	from, to := w.bounds()
	for _, s := range c.steps[c.after(from):c.after(to-1)] {
		days = append(days, s.day)
	}
	return days
}

// Max returns the larger number of each day.
func (c Counts) Max(d Counts) Counts {
	return c.merge(d, func(m, n int64) int64 { return max(m, n) })
}

// merge combines two counts day by day.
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

// MarshalJSON writes two numbers for each change: the days since the last one, and the new number.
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
		return errors.New("counts by day are damaged")
	}
	*c = read
	return nil
}
