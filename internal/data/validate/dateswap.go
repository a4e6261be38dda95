package validate

import (
	"fmt"
	"time"

	"choir.example/internal/data/schemas"
)

// DateSwap detects a file whose dates were probably read with day and month swapped. It looks for
// this pattern: the dates as read are weeks away from the table's newest row, but swapping day and
// month would bring them all within days of it.
type DateSwap struct {
	Newest time.Time // time of the table's newest row; may be zero
	Daily  bool      // true if the table is known to have several distinct dates in one month

	// last holds the first characters of the previous date, so that a repeated date can be skipped.
	last string
	// `far` is true if some date suggests that day and month are swapped. Such a date is weeks away
	// from the table's newest row, but would be only days away if its day and month were exchanged.
	far      bool
	ruledOut bool // ruledOut is true if some date shows that day and month are not swapped.
}

// Add checks one date of the file. The argument `typical` is the day/month order that was saved
// from earlier imports and used to parse this date.
func (s *DateSwap) Add(text, typical string) {
	const day, weeks, days = 24 * time.Hour, 20, 7
	start, newest := text[:min(len(text), len(time.DateOnly))], s.Newest
	if s.ruledOut || newest.IsZero() || start == s.last {
		return
	}
	s.last = start
	read, err := schemas.ReadTime(schemas.YearFirst(text, typical), time.UTC)
	swapped := time.Date(read.Year(), time.Month(read.Day()), int(read.Month()), 0, 0, 0, 0, time.UTC)
	if err == nil && read.Sub(newest).Abs() > weeks*day && swapped.Sub(newest).Abs() <= days*day {
		monthly := !s.Daily && (read.Day() == 1 || read.Day() == newest.Day())
		s.far = s.far || !monthly
	} else {
		s.ruledOut = true
	}
}

// Check returns a warning if day and month seem to be swapped. Call it after the last date.
func (s *DateSwap) Check(typical string) []Warning {
	if !s.far || s.ruledOut {
		return nil
	}
	return []Warning{{Kind: Dates, Level: Likely, Message: fmt.Sprintf("day and month may be "+
		"swapped: when read %s like earlier files, the dates are weeks away from the table's newest "+
		"rows; in the opposite order, they are only days away",
		typical), Hint: "set the order of day and month with --dates"}}
}
