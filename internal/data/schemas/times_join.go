package schemas

import (
	"errors"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Some exports have a date and its time of day in two columns. Column.TimeOfDay names the second.
// Readers join the two cells first, and then read the result like any other time.

// atMidnight matches a date to which a program has added midnight, and captures the date and zone.
var atMidnight = regexp.MustCompile(
	`^(.+?)[ T](?:0?0:00(?::00(?:\.0+)?)?|12:00(?::00)? AM) ?(Z|[+-]\d\d:?\d\d)?$`)

// JoinTime adds a time of day to a date. It returns the date's cell unchanged if either is blank,
// or if that cell is no date or has its own time of day.
func JoinTime(date, clock string) string {
	clock = strings.TrimSpace(clock)
	day, zone, ok := cutDay(strings.TrimSpace(date))
	if !ok || IsBlank(clock) {
		return date
	}
	// A spreadsheet's time of day that has lost its format is a fraction of a day.
	if len(clock) > 2 && (clock[:2] == "0." || clock[:2] == "0,") &&
		strings.Trim(clock[2:], "0123456789") == "" {
		clock = time.Time{}.Add(sinceMidnight(clock[2:])).Format("15:04:05.999")
	}
	return day + " " + clock + zone
}

// IsDay reports whether a trimmed cell is a date without a time of day, or one at midnight.
func IsDay(text string) bool {
	_, _, ok := cutDay(text)
	return ok
}

// cutDay returns a cell for which IsDay is true as a date to which a time can be appended.
func cutDay(text string) (day, zone string, ok bool) {
	day, _ = SerialDate(text)
	if strings.Contains(day, ":") {
		m := atMidnight.FindStringSubmatch(day)
		if m == nil {
			return "", "", false
		}
		day, zone = m[1], m[2]
	}
	var x float64
	if isNumber(day, &x) {
		t, unit := TimeOf(x)
		return t.Format(time.DateOnly), zone, unit.layout == "20060102"
	}
	if m := yearLast(day); m != nil {
		return day, zone, m[5] == ""
	}
	t, err := ReadTime(day, time.UTC)
	return day, zone, err == nil && t.Hour()+t.Minute() == 0 && !IsPeriod(day)
}

// TimesOfDay returns the names of the file columns that Column.TimeOfDay refers to.
func TimesOfDay(s *Schema) (names []string) {
	for i := range s.Columns {
		names = append(names, s.Columns[i].TimeOfDay...)
	}
	return names
}

var withoutGaps = strings.NewReplacer(" ", "", "_", "", "-", "")

// HoldsTimeOfDay reports whether a file's column or a request's input holds the times of day of
// column c. Case and separators do not matter, as in "Order Time" and "order_time".
func HoldsTimeOfDay(c *Column, name string) bool {
	return slices.ContainsFunc(c.TimeOfDay, func(own string) bool {
		return strings.EqualFold(withoutGaps.Replace(own), withoutGaps.Replace(name))
	})
}

// IsTimeOfDay reports whether HoldsTimeOfDay is true for any column.
func IsTimeOfDay(s *Schema, name string) bool {
	return s.columnThat(func(c *Column) bool { return HoldsTimeOfDay(c, name) }) != nil &&
		s.column(name) < 0
}

// AddTimesOfDay adds the names that c.TimeOfDay lacks.
func AddTimesOfDay(c *Column, names []string) {
	for _, name := range names {
		if !slices.Contains(c.TimeOfDay, name) {
			c.TimeOfDay = append(slices.Clip(c.TimeOfDay), name)
		}
	}
}

// ignoreTimesOfDay lists the columns with times of day in Ignore, because they are not stored.
func (s *Schema) ignoreTimesOfDay() {
	for _, name := range TimesOfDay(s) {
		if !slices.Contains(s.Ignore, name) && s.column(name) < 0 {
			s.Ignore = append(slices.Clip(s.Ignore), name)
		}
	}
}

func (s *Schema) checkTimeOfDay(c *Column) error {
	for _, name := range c.TimeOfDay {
		switch {
		case c.Kind != Time && c.Since == "" || c.Counter:
			return errors.New("only a column of dates can set timeOfDay")
		case !Readable(name) || s.field(name) >= 0:
			return fmt.Errorf("timeOfDay lists %q; expected the name of a column that the file has, but "+
				"the schema's columns do not list", name)
		}
	}
	return nil
}

// withJoinedTimes returns the inputs of a request, with each time of day moved to its date.
func (s *Schema) withJoinedTimes(inputs iter.Seq2[string, *Values]) iter.Seq2[string, *Values] {
	if TimesOfDay(s) == nil {
		return inputs
	}
	type input struct {
		name   string
		values Values
	}
	var others, clocks []input
	for name, values := range inputs {
		if IsTimeOfDay(s, name) {
			clocks = append(clocks, input{name, *values})
		} else {
			others = append(others, input{name, *values})
		}
	}
	return func(yield func(string, *Values) bool) {
		for _, in := range others {
			values := &in.values
			k := s.column(in.name)
			for _, clock := range clocks {
				if k >= 0 && HoldsTimeOfDay(&s.Columns[k], clock.name) {
					values = joinValues(values, &clock.values)
				}
			}
			if !yield(in.name, values) {
				return
			}
		}
	}
}

func joinValues(dates, clocks *Values) *Values {
	joined := &Values{Texts: make([]string, dates.Len())}
	for k := range joined.Texts {
		if date := dates.text(k); !IsBlank(date) {
			joined.Texts[k] = date
		}
		if k < clocks.Len() {
			joined.Texts[k] = JoinTime(joined.Texts[k], clocks.text(k))
		}
	}
	return joined
}
