package engine

import "choir.example/internal/data/schemas"

// IsPlausibleEvent reports whether an event's stored time is at most a day after its arrival, which
// a time zone can explain.
func IsPlausibleEvent(stored float64, arrived int64) bool {
	const day = 24 * 60 * 60
	t := schemas.StoredTime(stored)
	return !t.IsZero() && t.Unix() <= arrived+day
}

// noteEvent updates ImportRecord.NewestEvent for a new row.
func (a *Appender) noteEvent(row schemas.Row, m *Meta) {
	if a.events == nil {
		return
	}
	if x := row[a.events.Time]; x > a.Import.NewestEvent && IsPlausibleEvent(x, m.Arrived) {
		a.Import.NewestEvent = x
	}
}
