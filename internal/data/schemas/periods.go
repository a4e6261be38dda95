package schemas

import (
	"errors"
	"fmt"
	"time"

	"choir.example/internal/config/setting"
)

const (
	// ValidationEvery is the distance between held-out periods. It shares no factor with 7 or 12, so
	// all weekdays and months take turns.
	ValidationEvery = 5
	// calibrationEvery is the distance between the periods that calibrate the interval of trees.
	calibrationEvery = 8

	dayLength    = 24 * time.Hour
	daysPerMonth = 30
	firstMonday  = -3 // the start of period 0, in days since 1970
)

// Periods divides rows into the calendar periods of Schema.SplitBy. In the zero value, no row has a
// period. The fields are exported for serialisation.
type Periods struct {
	Place int // offset of the time column in a row
	Days  int // a multiple of 30 means calendar months
	Zone  string
}

// PeriodsOf returns the periods of a valid schema. There are none if its groups are customers,
// whose rows span many days.
func PeriodsOf(s *Schema) Periods {
	if s == nil || s.SplitBy == "" || s.timeColumn() < 0 {
		return Periods{}
	}
	if k := GroupIndex(s); k >= 0 && s.Columns[k].Owner {
		return Periods{}
	}
	length, _ := setting.ParseDuration(s.SplitBy)
	return Periods{s.timePlace(), int(length / dayLength), s.Zone()}
}

// Exist reports whether dated rows have periods.
func (p Periods) Exist() bool { return p.Days > 0 }

// Of returns the number of a row's period, and whether the row has one.
func (p Periods) Of(row Row) (period int, ok bool) {
	if !p.Exist() {
		return 0, false
	}
	return p.At(row[p.Place])
}

// At is like Of for the value of a time column. The periods must exist. Times near 1970 or before
// 1900 are counters, times of day or placeholders, and have no period.
func (p Periods) At(value float64) (period int, ok bool) {
	t, unit := TimeOf(value)
	if t.Year() < 1900 || t.Year() == 1969 || t.Year() == 1970 {
		return 0, false
	}
	if unit.SinceEpoch() {
		t = t.In(zoneAround(p.Zone, t))
	}
	year, month, day := t.Date()
	if p.Days%daysPerMonth == 0 {
		return (12*year + int(month) - 1) / (p.Days / daysPerMonth), true
	}
	days := int(time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Unix()/86400) - firstMonday
	if days < 0 {
		days -= p.Days - 1 // round down
	}
	return days / p.Days, true
}

// Start returns the first instant of a period.
func (p Periods) Start(period int) time.Time {
	t := time.Date(1970, 1, 1+firstMonday+period*p.Days, 0, 0, 0, 0, time.UTC)
	if p.Days%daysPerMonth == 0 {
		t = time.Date(0, time.Month(1+period*(p.Days/daysPerMonth)), 1, 0, 0, 0, 0, time.UTC)
	}
	return sameClockIn(t, p.Zone)
}

// The results of Periods.Split.
const (
	TrainSplit = iota
	ValidationSplit
	TestSplit
)

// Split returns the split of a row's period, and whether the row has one. It depends only on the
// calendar, so all nodes agree. A test split takes every other validation period.
func (p Periods) Split(row Row, withTest bool) (split int, ok bool) {
	switch period, ok := p.Of(row); {
	case !ok || period%ValidationEvery != 0:
		return TrainSplit, ok
	case withTest && period%2 != 0:
		return TestSplit, true
	}
	return ValidationSplit, true
}

// AppendCalibration appends, for each training row, whether trees reserve it to calibrate their
// prediction interval. It appends nothing if there are no periods.
func (p Periods) AppendCalibration(marks []bool, rows ...Row) []bool {
	for i := 0; p.Exist() && i < len(rows); i++ {
		period, ok := p.Of(rows[i])
		if !ok {
			period = len(marks)
		}
		marks = append(marks, period%calibrationEvery == 0)
	}
	return marks
}

// SplitsGroupsByPeriod reports whether the date of one row can decide the split of others.
func SplitsGroupsByPeriod(s *Schema) bool { return PeriodsOf(s).Exist() && GroupIndex(s) >= 0 }

func (s *Schema) checkSplitBy() error {
	switch length, _ := setting.ParseDuration(s.SplitBy); {
	case s.SplitBy == "":
	case length <= 0 || length%dayLength != 0:
		return fmt.Errorf("splitBy is %.40q; expected whole days, such as 1d, 7d or, for months, 30d",
			s.SplitBy)
	case s.timeColumn() < 0:
		return errors.New("splitBy requires a time column")
	}
	return nil
}
