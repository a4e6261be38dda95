package validate

import (
	"fmt"
	"time"

	"choir.example/internal/data/schemas"
)

// DateSwap notices a file whose dates show no order, and go on from the table's newest rows only
// if they are read against the remembered one.
type DateSwap struct {
	Newest time.Time // of the table; may be zero
	Daily  bool      // the table is known not to have one date a month

	last     string // the start of the last date, which need not be looked at again
	far      bool   // a date is weeks away from those rows, and only days if it is swapped
	ruledOut bool   // another one is not
}

// Add takes a date that was read by the remembered order.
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

// Check returns the warning after the last date, if there is one.
func (s *DateSwap) Check(typical string) []Warning {
	if !s.far || s.ruledOut {
		return nil
	}
	return []Warning{{Kind: Dates, Level: Likely, Message: fmt.Sprintf("read %s like earlier "+
		"files, its dates are weeks away from the table's newest rows, and with day and month "+
		"swapped they are next to them", typical), Hint: "say with --dates how it is written"}}
}
