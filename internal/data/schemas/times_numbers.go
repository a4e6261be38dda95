package schemas

import (
	"math"
	"strconv"
	"time"
)

// TimeUnit describes how a number encodes a time, for example as Unix seconds. Rows store the
// original number rather than the decoded time. The column may really be a counter and not a time,
// and decoding could then change the order of its values.
type TimeUnit struct {
	perSecond float64 // ticks per second, for a Unix timestamp
	layout    string  // time layout, for a date written as digits
}

// TimeOf interprets a number as a time. It reads 20200304, 202003041630 or 20200304163000 as a date
// between 1900 and 2099. It reads other numbers as Unix seconds, milliseconds, microseconds or
// nanoseconds, depending on their magnitude. It returns zero values if the number is too large for
// all of these.
func TimeOf(x float64) (time.Time, TimeUnit) {
	var layout string
	switch {
	case x >= 1900e4 && x < 2100e4:
		layout = "20060102"
	case x >= 1900e8 && x < 2100e8:
		layout = "200601021504"
	case x >= 1900e10 && x < 2100e10:
		layout = "20060102150405"
	}
	if layout != "" {
		if t, err := time.Parse(layout, strconv.FormatInt(int64(x), 10)); err == nil {
			return t, TimeUnit{layout: layout}
		}
	}
	for per := 1.0; per <= 1e9; per *= 1000 {
		if math.Abs(x/per) < 1e11 {
			return time.Unix(int64(math.Floor(x/per)), 0).UTC(), TimeUnit{perSecond: per}
		}
	}
	return time.Time{}, TimeUnit{}
}

// SinceEpoch reports whether the numbers are Unix timestamps, which denote an instant regardless of
// time zone.
func (u TimeUnit) SinceEpoch() bool { return u.perSecond > 0 }

// number converts a time in Unix seconds to the number that represents it in unit u.
func (u TimeUnit) number(seconds float64) float64 {
	if u.layout == "" {
		return seconds * max(u.perSecond, 1)
	}
	// cannot fail: the layout has only digits
	x, _ := strconv.ParseFloat(time.Unix(int64(seconds), 0).UTC().Format(u.layout), 64)
	return x
}

// StoredTime is like [TimeOf] but returns only the time.
func StoredTime(x float64) time.Time {
	t, _ := TimeOf(x)
	return t
}

// InUnit converts a stored Unix time to another unit, with a precision of microseconds. It returns
// x unchanged unless both units are those of Unix times, and x is too large to be a counter.
func InUnit(x float64, to TimeUnit) float64 {
	t, from := TimeOf(x)
	if from == to || !from.SinceEpoch() || !to.SinceEpoch() || t.Year() < 1980 {
		return x
	}
	whole := float64(t.Unix())
	micros := math.Round((x - whole*from.perSecond) * 1e6 / from.perSecond)
	return whole*to.perSecond + micros*to.perSecond/1e6
}

// ToUnit converts a date or Unix time of time column c to another unit. ok is false if that unit is
// a date in digits that cannot hold the time of day.
func ToUnit(c *Column, x float64, to TimeUnit) (_ float64, ok bool) {
	if _, from := TimeOf(x); from.SinceEpoch() && to.SinceEpoch() {
		return InUnit(x, to), true
	}
	seconds := c.unixSeconds(x)
	if to.SinceEpoch() {
		return to.number(seconds), true
	}
	t := time.Unix(int64(seconds), 0)
	_, offset := t.In(zoneAround(c.Zone, t)).Zone()
	x = to.number(seconds + float64(offset))
	return x, c.unixSeconds(x) == math.Floor(seconds)
}
