package parse

import (
	"cmp"
	"fmt"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// timeParser applies a file's time zone, and notes what is suspicious about its times.
type timeParser struct {
	zone   *time.Location // of dates that name none; nil for the column's
	latest time.Time
	unit   schemas.TimeUnit // of the last time
	mixed  bool             // whether the unit has changed
	order  string           // of day and month; empty while it is unknown
	given  bool             // whether a setting names the order

	earlierOrder string // the order in earlier files, which holds until a date shows one
	guessed      bool   // whether a date with two readings was read by it
	conflict     error
	swaps        validate.DateSwap

	zones schemas.Zones
	parts bool // whether the schema has parts of the time
	// whether the file has noted the zone of the hours, so its offsets say nothing
	noted       bool
	earlierZone string // the zone of earlier files, if it applies and is not that of the hours
	checked     int    // times that checkZone has got
	zoneWarning string // its warning
}

// learn takes the order of day and month from the first date that shows it.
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

// yearFirst rewrites a date with the year last, if the order is known. A date that contradicts the
// file's earlier ones stays as it is, so that its error asks for the setting.
func (f *timeParser) yearFirst(text string) string {
	if len(text) < 3 || IsDigit(text[1]) && IsDigit(text[2]) { // most begin with the year
		return text
	}
	if f.given {
		return schemas.YearFirst(text, f.order)
	}
	f.learn(text)
	order := cmp.Or(f.order, f.earlierOrder)
	if own, _ := schemas.DateOrder(text); own != "" && own != order {
		return text
	}
	turned := schemas.YearFirst(text, order)
	if f.order == "" && turned != text && !schemas.SameEitherWay(text) {
		f.guessed = true
		f.swaps.Add(text, f.earlierOrder)
	}
	return turned
}

// LoadZone reads an offset or the name of a zone. It returns nil for an empty one.
func LoadZone(name string) (*time.Location, error) {
	if name == "" {
		return nil, nil
	}
	zone, err := timezone.Load(name)
	if err != nil {
		zone, err = time.LoadLocation(name) // a file may be in a zone of this machine, such as Local
	}
	if err != nil {
		return nil, setting.Errorf("zone", " is %s, %w", schemas.Quoted(name), timezone.ErrUnknown)
	}
	return zone, nil
}

// inZone adds the zone to a date that names none.
func (f *timeParser) inZone(text string) string {
	if f.zone != nil {
		if t, err := schemas.ReadTime(text, f.zone); err == nil {
			return t.Format(time.RFC3339Nano)
		}
	}
	return text
}

// observe notes the time of a row.
func (f *timeParser) observe(x float64) {
	t, unit := schemas.TimeOf(x)
	if year := t.Year(); year < 1980 || year >= 2100 { // missing, or a counter
		return
	}
	f.mixed = f.mixed || !f.latest.IsZero() && unit != f.unit
	f.unit = unit
	if t.After(f.latest) {
		f.latest = t
	}
}

func (f *timeParser) warnings(now time.Time) (all []string) {
	const skew = 10 * time.Minute // between the clocks of two machines
	if f.latest.After(now.Add(skew)) {
		all = append(all, "its latest time, "+f.latest.Format(time.RFC3339)+
			", is in the future; if its dates are in local time, give --zone")
	}
	if f.zoneWarning != "" {
		all = append(all, f.zoneWarning)
	}
	if f.mixed {
		all = append(all, "its times have different units, such as seconds and milliseconds, "+
			"so histories are out of order; write all in one form")
	}
	return all
}

// swapWarnings returns the warning about the order of day and month, if there is one.
func (f *timeParser) swapWarnings() []validate.Warning {
	if f.order != "" {
		return nil
	}
	return f.swaps.Check(f.earlierOrder)
}
