package validate

import (
	"fmt"
	"time"

	"choir.example/internal/data/schemas"
)

// DateSwap detects a file in which day and month are probably swapped. In such a file, every date
// is valid in either order. With the order saved from earlier imports, the dates are weeks away
// from the table's newest rows. With the opposite order, they are only days away.
type DateSwap struct {
	Newest time.Time // time of the table's newest row; may be zero
	Daily  bool      // the table is known to have more than one date per month

	// last is the start of the previous date's text. It is used to skip repeated dates.
	last string
	// far is true if some date is weeks from Newest, but only days from it with day and month
	// swapped.
	far      bool
	ruledOut bool // ruledOut is true if some date shows that day and month are not swapped.
}

// Add records one date of the file. The second argument is the order of day and month that was
// saved from earlier imports and was used to parse the date.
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
