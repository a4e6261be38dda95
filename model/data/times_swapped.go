package data

import (
	"fmt"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// swapWatch notices a file whose dates show no order, and go on from the table's newest rows only
// if they are read against the remembered one.
type swapWatch struct {
	newest time.Time // of the table; may be zero
	daily  bool      // the table is known not to have one date a month

	last    string // the start of the last date, which need not be looked at again
	far     bool   // a date is weeks away from those rows, and only days if it is swapped
	cleared bool   // another one is not
}

// see takes a date that was read by the remembered order.
func (w *swapWatch) see(text, usual string) {
	const day, weeks, days = 24 * time.Hour, 20, 7
	start, newest := text[:min(len(text), len(time.DateOnly))], w.newest
	if w.cleared || newest.IsZero() || start == w.last {
		return
	}
	w.last = start
	read, err := schemas.ReadTime(schemas.YearFirst(text, usual), time.UTC)
	swapped := time.Date(read.Year(), time.Month(read.Day()), int(read.Month()), 0, 0, 0, 0, time.UTC)
	if err == nil && read.Sub(newest).Abs() > weeks*day && swapped.Sub(newest).Abs() <= days*day {
		monthly := !w.daily && (read.Day() == 1 || read.Day() == newest.Day())
		w.far = w.far || !monthly
	} else {
		w.cleared = true
	}
}

// doubts returns the doubt about the order of day and month, if there is one.
func (f *fileTimes) doubts() []validate.Doubt {
	if !f.swaps.far || f.swaps.cleared || f.order != "" {
		return nil
	}
	return []validate.Doubt{{Kind: validate.Dates, Level: validate.Likely,
		What: fmt.Sprintf("read %s like earlier files, its dates are weeks away from the table's "+
			"newest rows, and with day and month swapped they are next to them", f.usual),
		Cure: "say with --dates how it is written"}}
}
