package basket

import (
	"iter"
	"maps"
	"math"
	"slices"
)

const (
	// firstDate is a Unix time in 1990. Smaller times are counters, such as day or order numbers.
	firstDate     = 6.4e8
	secondsPerDay = 24 * 3600
	// counterDays is the number of days that the whole range of a counter is assumed to span.
	counterDays = 365
	// maxGap limits, in days, how much a period without any sales ages earlier purchases. Otherwise
	// one mistyped date, or the first sale after a closure, would outweigh all other rows.
	maxGap = 7
	// maxPersonalGap replaces maxGap for a single customer, who buys nothing for months at a time.
	maxPersonalGap = 180
)

// calendar measures the age of purchases. It depends only on the log's times, never on a clock.
type calendar struct {
	low, high float64         // the range of the times that are counters
	ages      map[int]float64 // for each day with rows, the days until the newest row
	personal  bool            // whether the log had a single customer
}

// newCalendar takes the times of all rows, and of those that count as a sale.
func newCalendar(rows, sales iter.Seq[float64], personal bool) calendar {
	c := calendar{low: math.Inf(1), high: math.Inf(-1), ages: map[int]float64{}}
	for time := range rows {
		if time < firstDate {
			c.low, c.high = min(c.low, time), max(c.high, time)
		}
	}
	for time := range sales {
		c.ages[c.day(time)] = 0
	}
	c.personal = personal
	c.setAges()
	return c
}

// setAges computes the age of each day but the newest, whose age must be 0.
func (c *calendar) setAges() {
	days, gap := slices.Sorted(maps.Keys(c.ages)), maxGap
	if c.personal {
		gap = maxPersonalGap
	}
	for i := len(days) - 2; i >= 0; i-- {
		c.ages[days[i]] = c.ages[days[i+1]] + float64(min(days[i+1]-days[i], gap))
	}
}

func (c *calendar) day(time float64) int {
	switch {
	case time >= firstDate:
		return int(time / secondsPerDay)
	case c.high > c.low:
		return int((time - c.low) / (c.high - c.low) * counterDays)
	}
	return 0
}

// covers reports whether a new purchase at the given time falls on a known day.
func (c *calendar) covers(time float64) bool {
	_, known := c.ages[c.day(time)]
	return known && (time >= firstDate || time >= c.low && c.high > c.low)
}

// age returns the days between a basket of the log and the newest one.
func (c *calendar) age(time float64) float64 { return c.ages[c.day(time)] }

// weight returns how much a purchase at the given time adds to the node's popularity.
func (c *calendar) weight(time float64) float64 { return decay(c.age(time), localHalfLife) }

// decay returns the weight of a purchase of the given age. It is never 0.
func decay(age, halfLife float64) float64 { return math.Exp2(-min(age/halfLife, 900)) }
