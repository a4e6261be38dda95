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

	last    string // the start of the last date, which need not be looked at again
	far     bool   // a date is weeks away from those rows, and only days if it is swapped
	cleared bool   // another one is not
}

// Add takes a date that was read by the remembered order.
func (w *DateSwap) Add(text, usual string) {
	const day, weeks, days = 24 * time.Hour, 20, 7
	start, newest := text[:min(len(text), len(time.DateOnly))], w.Newest
	if w.cleared || newest.IsZero() || start == w.last {
		return
	}
	w.last = start
	read, err := schemas.ReadTime(schemas.YearFirst(text, usual), time.UTC)
	swapped := time.Date(read.Year(), time.Month(read.Day()), int(read.Month()), 0, 0, 0, 0, time.UTC)
	if err == nil && read.Sub(newest).Abs() > weeks*day && swapped.Sub(newest).Abs() <= days*day {
		monthly := !w.Daily && (read.Day() == 1 || read.Day() == newest.Day())
		w.far = w.far || !monthly
	} else {
		w.cleared = true
	}
}

// Check returns the warning after the last date, if there is one.
func (w *DateSwap) Check(usual string) []Doubt {
	if !w.far || w.cleared {
		return nil
	}
	return []Doubt{{Kind: Dates, Level: Likely,
		What: fmt.Sprintf("read %s like earlier files, its dates are weeks away from the table's "+
			"newest rows, and with day and month swapped they are next to them", usual),
		Cure: "say with --dates how it is written"}}
}
