package parse

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// timeParser applies a file's date format and time zone, and collects warnings about its times.
type timeParser struct {
	zone   *time.Location // zone for times that specify none; nil means the column's zone
	latest time.Time
	order  string // order of day and month; empty while unknown
	given  bool   // true if the user set the order explicitly

	// earlierOrder is the order of day and month that was saved from earlier imports. It is used
	// until an unambiguous date reveals this file's order.
	earlierOrder string
	guessed      bool // true if an ambiguous date was parsed using earlierOrder
	conflict     error
	swaps        validate.DateSwap

	numbers       timeNumbers
	abbreviations abbreviations
	clocks        clocks

	zones schemas.Zones
	parts bool // true if the schema derives features such as the hour from the time
	// `noted` is true if the file's metadata specifies the same time zone as the table
	// (zones.Hours). This suppresses the warning about UTC offsets in the file's times.
	noted bool
	// earlierZone is the --zone value that an earlier import saved, if this file is read in that
	// zone. It is empty if that zone is also the table's time zone (zones.Hours).
	earlierZone string
	checked     int    // number of calls to checkZone
	zoneWarning string // the warning produced by checkZone, if any
}

// learn infers the order of day and month from the first unambiguous date.
func (f *timeParser) learn(text string) {
	if f.order != "" {
		return
	}
	if order, certain := schemas.DateOrder(text); certain {
		f.order = order
		if f.guessed && order != f.earlierOrder {
			f.conflict = usererr.WithKind(fmt.Errorf("%s is not %s", schemas.Quoted(text),
				f.earlierOrder), schemas.ErrDates)
		}
	}
}

// contradicted returns an error if dates were read in the saved order, but the file has the given
// other order.
func (f *timeParser) contradicted(order string) error {
	if !f.guessed || order == "" || order == f.earlierOrder {
		return nil
	}
	return usererr.WithKind(fmt.Errorf("later dates are %s", order), schemas.ErrDates)
}

// yearFirst moves the year from the end of a date to the start, if the order of day and month is
// known. A date whose order contradicts earlier dates in the file is left unchanged. Parsing that
// date then fails with an error that asks for the date format.
func (f *timeParser) yearFirst(text string) string {
	turned, guessed := f.reorder(text)
	if guessed {
		f.swaps.Add(text, f.earlierOrder)
	}
	return turned
}

// reorder is like yearFirst, but does not count the date as a row's time. It reports whether the
// result depends on the order that was saved from earlier imports.
func (f *timeParser) reorder(text string) (turned string, guessed bool) {
	// fast path: most dates already start with the year
	if len(text) < 3 || IsDigit(text[1]) && IsDigit(text[2]) {
		return text, false
	}
	if f.given {
		return schemas.YearFirst(text, f.order), false
	}
	f.learn(text)
	order := cmp.Or(f.order, f.earlierOrder)
	if own, _ := schemas.DateOrder(text); own != "" && own != order {
		return text, false
	}
	turned = schemas.YearFirst(text, order)
	guessed = f.order == "" && turned != text && !schemas.SameEitherWay(text)
	f.guessed = f.guessed || guessed
	return turned, guessed
}

// LoadZone parses a UTC offset or a time zone name. It returns nil if name is empty.
func LoadZone(name string) (*time.Location, error) {
	if name == "" {
		return nil, nil
	}
	zone, err := timezone.Load(name)
	if err != nil {
		// also accept zones that only this machine defines, such as Local
		zone, err = time.LoadLocation(name)
	}
	if err != nil {
		return nil, setting.Errorf("zone", " is %s; %w", schemas.Quoted(name), timezone.ErrUnknown)
	}
	return zone, nil
}

// inZone adds the file's UTC offset to a time that has none.
func (f *timeParser) inZone(text string) string {
	if t, ok := f.abbreviations.inRepeatedHour(text, f.zones); ok {
		return t.Format(time.RFC3339Nano)
	}
	if f.zone != nil {
		if t, err := schemas.ReadTime(text, f.zone); err == nil {
			return t.Format(time.RFC3339Nano)
		}
	}
	return text
}

// observe records a row's time, and converts it to the unit of the earlier ones.
func (f *timeParser) observe(c *schemas.Column, x float64) (float64, error) {
	t, unit := schemas.TimeOf(x)
	if !isPlausible(t) || c.Counter {
		return x, nil
	}
	if t.After(f.latest) {
		f.latest = t
	}
	f.numbers.unit = cmp.Or(f.numbers.unit, unit)
	if unit == f.numbers.unit {
		return x, nil
	}
	x, ok := schemas.ToUnit(c, x, f.numbers.unit)
	if !ok {
		return 0, errors.New("the time is finer than the earlier ones, which are dates in digits such " +
			"as 20260304; use one format for all times")
	}
	return x, nil
}

// isPlausible is false for a missing time, a placeholder or a count.
func isPlausible(t time.Time) bool {
	year := t.Year()
	return year >= 1980 && year < 2100
}

func (f *timeParser) warnings(now time.Time) (all []string) {
	const maxOffset = 14 * time.Hour // a local time without a zone can be this far ahead of UTC
	if f.latest.After(now.Add(maxOffset)) {
		all = append(all, "the latest time in the file, "+f.latest.Format(time.RFC3339)+
			", is in the future")
	}
	if f.zoneWarning != "" {
		all = append(all, f.zoneWarning)
	}
	return all
}

// swapWarnings returns a warning if day and month appear to be swapped.
func (f *timeParser) swapWarnings() []validate.Warning {
	if f.order != "" {
		return nil
	}
	return f.swaps.Check(f.earlierOrder)
}
