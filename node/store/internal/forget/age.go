package forget

import (
	"math"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
)

// All times in this package are Unix times, and all durations are in seconds.
const (
	// earliest is the earliest plausible time, 1 January 2002. A smaller value is either a counter
	// rather than a time, or comes from a clock that was never set. Such clocks start in 1970,
	// 1980, 2000 or 2001.
	earliest = 1_009_843_200
	// ahead is the maximum time by which a plausible row timestamp can be later than the row's
	// arrival. One day allows for timestamps in the local time of any time zone.
	ahead = day
	// eastmost is the maximum offset by which a local time can be ahead of UTC.
	eastmost = 14 * 60 * 60

	day  = 24 * 60 * 60
	year = 366 * day
)

// Never is an expiry cutoff that is earlier than every row's time, so no rows expire.
const Never = math.MinInt64

// Times locates a schema's time column within a row. Its methods read a row's timestamp.
type Times []placed

// TimesOf returns the Times for s. The result is empty if s has no time column.
func TimesOf(s *schemas.Schema) Times {
	return place(s, func(c *schemas.Column) bool { return c.Kind == schemas.Time })
}

// Of returns the value of the row's time column. ok is false if the row has no time, or if the time
// is implausible given the row's arrival time.
func (t Times) Of(row schemas.Row, arrived int64) (at int64, ok bool) {
	if len(t) == 0 {
		return 0, false
	}
	at = schemas.StoredTime(row[t[0].from]).Unix()
	return at, at >= earliest && at <= arrived+ahead
}

// Timing describes how reliable a row's timestamp is.
type Timing uint8

// Timing values, from most to least reliable.
const (
	Exact    Timing = iota
	Zoneless        // the timestamp has no time zone, so it may be a local time
	Undated         // the timestamp is missing, implausible or guessed
)

// timing returns a row's timestamp and how reliable that timestamp is. `claimed` is the reliability
// that the row's source reported. timing downgrades it if the value does not support the claim. For
// example, a date written as digits, such as 202003041630, cannot have a time zone.
func (t Times) timing(row schemas.Row, arrived int64, claimed Timing) (int64, Timing) {
	at, ok := t.Of(row, arrived)
	if !ok {
		return at, Undated
	}
	digits := time.Unix(at, 0).UTC().Format("20060102150405")
	if strings.HasPrefix(digits, strconv.FormatInt(int64(row[t[0].from]), 10)) {
		return at, max(claimed, Zoneless)
	}
	return at, claimed
}

// Born returns the time from which a row's age is measured. This is the row's own timestamp if that
// is plausible, and otherwise the row's arrival time. If the node's clock was not set when the row
// arrived, `since` is used as the arrival time.
func (t Times) Born(row schemas.Row, arrived, since int64) int64 {
	arrived = Arrival(arrived, since)
	if at, ok := t.Of(row, arrived); ok {
		return at
	}
	return arrived
}

// Arrival returns a row's arrival time, or `since` if the node's clock was not set at that time.
func Arrival(arrived, since int64) int64 {
	if arrived < earliest {
		return since
	}
	return arrived
}

// Latest returns a row's arrival time or its own timestamp, whichever is later. When the row is
// erased, its tombstone must block rows up to the returned time. Latest accepts a timestamp that is
// up to a year in the future, because the node's clock or the file's time zone may have been wrong.
func (t Times) Latest(row schemas.Row, arrived, now int64) int64 {
	if at, ok := t.Of(row, max(arrived, now)+year); ok {
		return max(at, arrived)
	}
	return arrived
}
