package validate

import (
	"fmt"
	"time"

	"choir.example/internal/data/schemas"
)

// DateSwap detects a file in which day and month are probably swapped. In such a file, the dates
// are valid in either order. Read in the order that the table has saved, they are far from the
// table's newest rows. Read in the opposite order, they follow on from those rows.
type DateSwap struct {
	Newest time.Time // time of the table's newest row; may be zero
	Daily  bool      // the table is known to have more than one date per month

	last     string // prefix of the previous date, to skip repeats
	far      bool   // some date is weeks from Newest, but only days away if swapped
	ruledOut bool   // some date does not fit that pattern
}

// Add records a date that was parsed with typical, the table's saved order of day and month.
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
