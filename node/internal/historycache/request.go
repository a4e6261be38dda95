package historycache

import (
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
)

// CheckGiven returns an error if the history features that a request's rows bring are incomplete.
func (l *Lookup) CheckGiven(rows []schemas.Row) error {
	if l.OfTotals == nil {
		return l.Recipe.CheckGiven(rows)
	}
	return l.OfTotals.CheckGiven(rows)
}

// Complete sets the history features of a request's rows.
func (l *Lookup) Complete(rows []schemas.Row, now time.Time) (found history.Findings, err error) {
	if l.OfTotals == nil {
		err = l.With(func(x *history.Index) { found = l.Recipe.Complete(x, rows, now) })
		return found, err
	}
	t, err := l.Totals()
	if err != nil {
		return found, err
	}
	return l.OfTotals.Complete(t.Table, rows), nil
}

// Stale describes, for the node's owner, the rows that the table lacks; see history.Recipe.Stale.
// It ignores an unreadable table, which has an alert of its own.
func (l *Lookup) Stale(now time.Time, interval time.Duration) (text, fix string) {
	if l.OfTotals == nil {
		_ = l.With(func(x *history.Index) { text, fix = l.Recipe.Stale(x, now, interval) })
		return text, fix
	}
	if interval == 0 {
		return "", ""
	}
	const longWeekend = 4 * 24 * time.Hour
	if t, err := l.Totals(); err == nil && !t.IsEmpty() && t.Behind(now) > interval+longWeekend {
		return "its totals end at " + t.Date(t.End()-1), "import the newest rows, for whole steps"
	}
	return "", ""
}
