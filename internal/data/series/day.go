package series

import (
	"cmp"
	"math"
	"time"

	"choir.example/internal/data/timezone"
)

// Zone returns the time zone of a valid schema, given its name. The default is UTC.
func Zone(name string) *time.Location {
	zone, err := timezone.Load(cmp.Or(name, "UTC"))
	if err != nil {
		return time.UTC
	}
	return zone
}

// IsDate reports whether t looks like Unix seconds rather than a count of days or steps.
func IsDate(t float64) bool { return math.Abs(t) >= 1e7 && math.Abs(t) < 1e11 }

// StartOfDay returns the start of a time's day.
func StartOfDay(t float64, zone *time.Location) float64 {
	if !IsDate(t) {
		return t
	}
	y, m, d := time.Unix(int64(t), 0).In(zone).Date()
	return float64(time.Date(y, m, d, 0, 0, 0, 0, zone).Unix())
}
