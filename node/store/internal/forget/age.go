package forget

import (
	"math"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
)

// Times in this package are seconds since 1970.
const (
	// earliest is 1 January 2002. Earlier values are counters, or come from clocks that were never
	// set: these start in 1970, 1980, 2000 or 2001.
	earliest = 1_009_843_200
	// ahead is how far a row's time may follow its arrival. It covers local times in any zone.
	ahead = day
	// eastmost is how far a local time can be ahead of UTC.
	eastmost = 14 * 60 * 60

	day  = 24 * 60 * 60
	year = 366 * day
)

// Never is a cutoff that no row precedes.
const Never = math.MinInt64

// Times reads the time column of a schema.
type Times []placed

// TimesOf returns nothing for a schema without a time column.
func TimesOf(s *schemas.Schema) Times {
	return place(s, func(c *schemas.Column) bool { return c.Kind == schemas.Time })
}

// Of returns the time of a row that arrived at some time. ok is false if the row has no time, or an
// implausible one.
func (t Times) Of(row schemas.Row, arrived int64) (at int64, ok bool) {
	if len(t) == 0 {
		return 0, false
	}
	at = schemas.StoredTime(row[t[0].from]).Unix()
	return at, at >= earliest && at <= arrived+ahead
}

// Timing says how well a row's time tells when the row came to be.
type Timing uint8

// Timings, from the best to the worst.
const (
	Exact    Timing = iota
	Zoneless        // it may be a local time
	Undated         // there is none, or it is a guess
)

// timing returns a row's time, and worsens the timing that its source claims by what the value
// shows. The digits of a date, such as 202003041630, name no zone.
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

// Born returns the time from which a row's age counts: its own if that is plausible, else its
// arrival. If the clock was not set at the arrival, the row counts as having arrived at since.
func (t Times) Born(row schemas.Row, arrived, since int64) int64 {
	if arrived < earliest {
		arrived = since
	}
	if at, ok := t.Of(row, arrived); ok {
		return at
	}
	return arrived
}

// Latest returns the last of an erased row's arrival and time. Its tombstone must reach that far,
// although the clock or the file's zone may have been wrong.
func (t Times) Latest(row schemas.Row, arrived, now int64) int64 {
	if at, ok := t.Of(row, max(arrived, now)+year); ok {
		return max(at, arrived)
	}
	return arrived
}
