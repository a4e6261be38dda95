package totals

import (
	"math"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
)

const (
	minute = 60
	hour   = 60 * minute
	day    = 24 * hour
)

// wallTime is the reading of the shop's clock, in seconds since 1970. Every day has 24 hours of it.
type wallTime int64

func (w wallTime) day() int       { return int(w / day) }
func (w wallTime) utc() time.Time { return time.Unix(int64(w), 0).UTC() }

func wallOf(t time.Time) wallTime {
	_, offset := t.Zone()
	return wallTime(t.Unix() + int64(offset))
}

// calendar numbers the steps of a shop. Weeks start on Monday, and 30 days mean a month.
type calendar struct {
	zone *time.Location
	// clock is the zone of the present. Without a zone in the schema, times are stored as they were
	// written, and the machine is assumed to be in the shop.
	clock  *time.Location
	length wallTime
	season int // in steps
}

func newCalendar(zone string, h *schemas.History) calendar {
	_, step := schemas.HorizonAndStep(h)
	c := calendar{series.Zone(zone), time.Local, wallTime(step / time.Second),
		max(int(history.Season(step)/step), 1)}
	if zone != "" {
		c.clock = c.zone
	}
	return c
}

// wall converts the value of a time column. Times before 1971 are counters or placeholders.
func (c calendar) wall(stored float64) (_ wallTime, ok bool) {
	t, unit := schemas.TimeOf(stored)
	if unit.SinceEpoch() {
		t = t.In(c.zone)
	}
	w := wallOf(t)
	return w, w > 365*day && w < math.MaxUint32
}

// IsDate reports whether a value of the time column can belong to a step.
func (c calendar) IsDate(stored float64) bool {
	_, ok := c.wall(stored)
	return ok
}

// stored is the inverse of wall. A time that a clock change skips moves forward.
func (c calendar) stored(w wallTime) float64 {
	t := time.Date(1970, 1, 1+w.day(), 0, 0, int(w%day), 0, c.zone)
	return float64(t.Unix() + int64(max(w-wallOf(t), 0)))
}

func (c calendar) stepOf(w wallTime) int {
	if c.length <= day {
		return int(w / c.length)
	}
	step, _ := schemas.Periods{Days: c.length.day()}.At(float64(w))
	return step
}

func (c calendar) start(step int) wallTime {
	if c.length <= day {
		return wallTime(step) * c.length
	}
	return wallOf(schemas.Periods{Days: c.length.day()}.Start(step))
}

func (c calendar) stepsPerDay() int { return max(int(day/c.length), 1) }

func (c calendar) format(w wallTime) string {
	if c.length < day {
		return w.utc().Format("2006-01-02 15:04")
	}
	return w.utc().Format(time.DateOnly)
}
