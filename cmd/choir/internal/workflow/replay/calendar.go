package replay

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/usererr"
)

// calendar divides a time range into periods. Period 0 contains the oldest row.
type calendar struct {
	every string // period length, in the format of --every

	// zone is the time zone of dates, or nil if times are plain numbers. Date periods follow the
	// wall clock, so a day starts at midnight all year.
	zone   *time.Location
	months int // period length in months; 0 unless periods are months or years
	// `length` is the length of a period. For dates, the unit is months if `months` is set, and
	// seconds otherwise. For times that are plain numbers, it is the column's own unit.
	length float64
	start  float64 // start of the first period, in the same unit as length
}

const (
	maxDefaultPeriods = 400     // limit on the number of periods when choosing a default length
	maxPeriodIndex    = 1 << 30 // maximum index of a period
)

var namedMonths = map[string]int{"month": 1, "year": 12}

// newCalendar returns a calendar that covers the times from `oldest` to `newest`. `every` is the
// period length, in the format of the --every flag.
func newCalendar(every string, dates bool, zone string, oldest, newest float64) (*calendar, error) {
	if every == "" {
		every = defaultLength(dates, oldest, newest)
	}
	c := &calendar{every: every, months: namedMonths[every]}
	if length, err := strconv.ParseFloat(every, 64); err == nil || !dates {
		if err != nil || !(length > 0) || math.IsInf(length, 0) || dates && isDate(newest) {
			return nil, lengthError(every, dates)
		}
		if (newest-oldest)/length >= maxPeriodIndex {
			return nil, usererr.Usage(fmt.Sprintf("--every is %s, which is too short for values from "+
				"%v to %v",
				every, oldest, newest), "")
		}
		c.length, c.start = length, oldest
		if length >= 1 {
			c.start = math.Floor(oldest)
		}
		return c, nil
	}
	c.zone = location(zone)
	if c.months > 0 {
		c.start = math.Floor(c.position(oldest)/float64(c.months)) * float64(c.months)
		c.length = float64(c.months)
		return c, nil
	}
	length, err := setting.ParseDuration(every)
	if err != nil || length < time.Minute {
		return nil, lengthError(every, dates)
	}
	c.length = length.Seconds()
	unit := min(c.length, Day.Seconds())
	c.start = math.Floor(c.position(oldest)/unit) * unit
	return c, nil
}

// isDate reports whether a value in a time column looks like a real date rather than a plain
// number, such as a step counter. It treats timestamps from 1980 onwards as dates.
func isDate(x float64) bool { return schemas.StoredTime(x).Year() >= 1980 }

func lengthError(every string, dates bool) error {
	want := "the time column contains plain numbers, so --every must be a positive number, such as 1"
	if dates {
		want = "the time column contains dates, so --every must be month, year, or a duration such as " +
			"6h, 1d or 7d"
	}
	return usererr.Usage(fmt.Sprintf("--every is %q, but %s", every, want), "")
}

// defaultLength returns the shortest standard period length (a day, week or month, or a power of
// ten) that gives at most maxDefaultPeriods periods. It never returns more than a month for dates.
func defaultLength(dates bool, oldest, newest float64) string {
	if !dates {
		length := math.Pow(10, math.Ceil(math.Log10(max((newest-oldest)/maxDefaultPeriods, 1))))
		return strconv.FormatFloat(length, 'f', -1, 64)
	}
	switch span := schemas.StoredTime(newest).Sub(schemas.StoredTime(oldest)); {
	case span <= maxDefaultPeriods*Day:
		return "1d"
	case span <= maxDefaultPeriods*7*Day:
		return "7d"
	}
	return "month"
}

// position converts a time to the unit in which the calendar measures periods. A date is converted
// to local time, and then to a number of months or seconds. A time that is a plain number is
// returned unchanged.
func (c *calendar) position(x float64) float64 {
	if c.zone == nil {
		return x
	}
	t := schemas.StoredTime(x).In(c.zone)
	if c.months > 0 {
		return float64(12*t.Year() + int(t.Month()) - 1)
	}
	_, offset := t.Zone()
	return float64(t.Unix() + int64(offset))
}

// index returns the index of the period that contains time x.
func (c *calendar) index(x float64) int {
	// The small offset keeps floating-point error from moving a time into the previous period. For
	// example, 0.3 / 0.1 is just below 3.
	const rounding = 1e-9
	return int(max(min(math.Floor((c.position(x)-c.start)/c.length+rounding), maxPeriodIndex), -1))
}

// name returns the start of a period, in the format of --from.
func (c *calendar) name(index int) string {
	at := c.start + float64(index)*c.length
	switch {
	case c.zone == nil:
		rounded, _ := strconv.ParseFloat(strconv.FormatFloat(at, 'g', 14, 64), 64)
		return strconv.FormatFloat(rounded, 'f', -1, 64)
	case c.months == 12:
		return strconv.Itoa(int(at) / 12)
	case c.months > 0:
		return fmt.Sprintf("%04d-%02d", int(at)/12, int(at)%12+1)
	case math.Mod(c.length, Day.Seconds()) == 0:
		return time.Unix(int64(at), 0).UTC().Format(time.DateOnly)
	}
	return time.Unix(int64(at), 0).UTC().Format(minuteLayout)
}

const minuteLayout = "2006-01-02T15:04"

// chartX returns the x coordinate of a period in a chart.
func (c *calendar) chartX(index int) float64 {
	switch {
	case c.zone == nil:
		return c.start + float64(index)*c.length
	case c.months > 0:
		return float64(index)
	}
	return float64(index) * c.length / Day.Seconds()
}

// axisLabel returns the label of a chart's x axis for the given time column.
func (c *calendar) axisLabel(column string) string {
	switch {
	case c.zone == nil:
		return column
	case c.months > 0:
		return c.every + "s since " + c.name(0)
	}
	return "days since " + c.name(0)
}

// parse parses a time in the format of period names.
func (c *calendar) parse(text string) (float64, error) {
	if c.zone == nil {
		x, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(x) {
			return 0, fmt.Errorf("%q is not a number such as %s", text, c.name(1))
		}
		return x, nil
	}
	for _, layout := range []string{minuteLayout, time.DateOnly, "2006-01", "2006"} {
		if t, err := time.ParseInLocation(layout, text, c.zone); err == nil {
			return float64(t.Unix()), nil
		}
	}
	return 0, fmt.Errorf("%q is not a date such as %s", text, c.name(1))
}

// location loads the time zone named by a valid schema. It returns UTC if the schema names none.
func location(zone string) *time.Location {
	if named, err := timezone.Load(zone); err == nil {
		return named
	}
	return time.UTC
}

// timeReader reads the values of the column that orders the rows.
type timeReader struct {
	// `dates` is true if the column holds dates. The schema's time column always does. Any other
	// column counts as holding dates once a date string has been read from it.
	dates          bool
	numbers, texts bool // whether any numbers, and any date strings, have been read so far

	zone *time.Location // time zone for dates that do not specify one
}

func (r *timeReader) read(text string) (float64, error) {
	x, err := strconv.ParseFloat(text, 64)
	if err == nil && !math.IsNaN(x) && !math.IsInf(x, 0) {
		r.numbers = true
	} else {
		if x, err = readDate(text, r.zone); err != nil {
			return 0, err
		}
		r.dates, r.texts = true, true
	}
	if r.numbers && r.texts {
		return 0, errors.New("the column contains both dates and numbers")
	}
	return x, nil
}

func readDate(text string, zone *time.Location) (float64, error) {
	for _, layout := range []string{time.DateOnly, time.DateTime, time.RFC3339, "2006-01-02T15:04:05",
		"2006-01-02 15:04", "2006-01"} {
		if t, err := time.ParseInLocation(layout, text, zone); err == nil {
			return float64(t.Unix()) + float64(t.Nanosecond())/1e9, nil
		}
	}
	return 0, fmt.Errorf("%.40q is neither a number nor a date", text)
}
