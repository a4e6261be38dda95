package schemas

import (
	"math"
	"strconv"
	"time"
)

// TimeUnit says how a number stands for a time. Rows keep the number as their file has it, because
// it may also be a mere counter, whose order must stay.
type TimeUnit struct {
	perSecond float64 // for a count since 1970
	layout    string  // otherwise, for the digits of a date
}

// TimeOf reads 20200304, 202003041630 or 20200304163000 as a date from 1900 to 2099. It reads other
// numbers as seconds, milliseconds, microseconds or nanoseconds since 1970, by their size. The
// results are zero if nothing fits.
func TimeOf(x float64) (time.Time, TimeUnit) {
	for _, layout := range []string{"20060102", "200601021504", "20060102150405"} {
		if year := x / math.Pow10(len(layout)-4); year >= 1900 && year < 2100 {
			if t, err := time.Parse(layout, strconv.FormatInt(int64(x), 10)); err == nil {
				return t, TimeUnit{layout: layout}
			}
		}
	}
	for per := 1.0; per <= 1e9; per *= 1000 {
		if math.Abs(x/per) < 1e11 {
			return time.Unix(int64(math.Floor(x/per)), 0).UTC(), TimeUnit{perSecond: per}
		}
	}
	return time.Time{}, TimeUnit{}
}

// SinceEpoch reports whether numbers count from 1970, and so name an instant.
func (u TimeUnit) SinceEpoch() bool { return u.perSecond > 0 }

// number converts seconds since 1970 to the unit.
func (u TimeUnit) number(seconds float64) float64 {
	if u.layout == "" {
		return seconds * max(u.perSecond, 1)
	}
	x, _ := strconv.ParseFloat(time.Unix(int64(seconds), 0).UTC().Format(u.layout), 64) // all digits
	return x
}

// StoredTime is TimeOf without the unit.
func StoredTime(x float64) time.Time {
	t, _ := TimeOf(x)
	return t
}
