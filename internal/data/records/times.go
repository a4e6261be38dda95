package records

import (
	"math"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
)

// Slack is how far the time of a posted row may be from the time in an export, in seconds. The
// shop's server or the node may have read its own clock.
const Slack = 10 * 60

// LongestDay is the length of the day on which the clocks go back, in seconds.
const LongestDay = 25 * 60 * 60

// NoDay is the day of a row without a time.
const NoDay int64 = math.MinInt32

const secondsPerDay = 24 * 60 * 60

// Seconds converts a stored time to Unix seconds. A count of days or steps stays as it is.
func Seconds(stored float64) float64 { return secondsIn(stored, time.UTC) }

func secondsIn(stored float64, zone *time.Location) float64 {
	if stored > 1e8 && stored < 1e11 { // the usual case, and no date in digits
		return stored
	}
	t, unit := schemas.TimeOf(stored)
	if !unit.SinceEpoch() {
		local := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, zone)
		return float64(local.Unix())
	}
	_, seconds := schemas.TimeOf(0)
	return schemas.InUnit(stored, seconds)
}

// clock remembers the last conversion, because a date in digits is slow to parse and often repeats.
type clock struct{ stored, seconds float64 }

// HasTime reports whether the schema has a time column.
func (l *Layout) HasTime() bool { return l.timeAt >= 0 }

// Time returns the time of a row, as Seconds does, but reads a date in digits in the table's time
// zone. ok is false if the row has no time.
func (l *Layout) Time(row schemas.Row) (seconds float64, ok bool) {
	if l.timeAt < 0 || math.IsNaN(row[l.timeAt]) {
		return 0, false
	}
	if stored := row[l.timeAt]; stored != l.clock.stored {
		l.clock = clock{stored, secondsIn(stored, l.zone)}
	}
	return l.clock.seconds, true
}

// Day returns the day of a result of Time, in the table's time zone, counted from 1970. Each value
// of a counter is a day of its own.
func (l *Layout) Day(seconds float64) int64 {
	if !series.IsDate(seconds) {
		return int64(math.Floor(seconds))
	}
	if l.zone != time.UTC {
		_, offset := time.Unix(int64(seconds), 0).In(l.zone).Zone()
		seconds += float64(offset)
	}
	return int64(math.Floor(seconds / secondsPerDay))
}
