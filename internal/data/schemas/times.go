package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Values of parse.Config.Dates, for dates such as 03/04/2026.
const (
	DatesDayFirst   = "day-first"
	DatesMonthFirst = "month-first"
)

// ErrDates is wrapped by errors about dates in which day and month could be swapped.
var ErrDates = errors.New("day and month could be swapped")

// The accepted forms of dates with the year first, after blanks are replaced by T. Those without a
// zone are in the order of their number of colons.
var (
	localForms = []string{"2006-01-02", "2006-01-02T15:04", "2006-01-02T15:04:05"}
	zonedForms = []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07",
		"2006-01-02T15:04Z07:00"}
)

// isNumber reads a time that is a number. Most are none, and the error about that is costly.
func isNumber(text string, x *float64) bool {
	return !isYearFirst(text) && !strings.Contains(text, ":") && ParseNumber(text, x) == nil
}

func isYearFirst(text string) bool {
	return len(text) >= len(time.DateOnly) && text[4] == '-' && text[7] == '-'
}

// parseTime reads a number, or a date and time as seconds since 1970. A text that names no zone is
// in the column's, or else in UTC.
func (c *Column) parseTime(text string) (float64, error) {
	var x float64
	if isNumber(text, &x) && !math.IsNaN(x) && !math.IsInf(x, 0) {
		return x, nil
	}
	t, err := ReadTime(text, sentinelZone)
	if err != nil {
		return 0, err
	}
	if t.Location() == sentinelZone {
		t = sameClockIn(t, c.Zone)
	}
	return float64(t.Unix()) + float64(t.Nanosecond())/1e9, nil
}

// ReadTime reads a date and time. zone applies if the text names none.
func ReadTime(text string, zone *time.Location) (time.Time, error) {
	plain := strings.ToUpper(text)
	if bare := strings.TrimSuffix(strings.TrimSuffix(plain, " UTC"), " GMT"); bare != plain {
		plain, zone = bare, time.UTC
	}
	loose := plain
	if date, rest, found := strings.Cut(plain, " "); found {
		plain = date + "T" + strings.ReplaceAll(rest, " ", "") // there may be a blank before the zone
	}
	if len(plain) >= 10 && plain[4] == '/' && plain[7] == '/' {
		plain = strings.ReplaceAll(plain[:10], "/", "-") + plain[10:]
	}
	if t, ok := inForms(plain, zone); ok {
		return t, nil
	}
	if t, ok := inForms(strictTime(loose), zone); ok {
		return t, nil
	}
	if yearLast(text) != nil {
		if SameEitherWay(text) {
			return ReadTime(YearFirst(text, DatesDayFirst), zone)
		}
		return time.Time{}, fmt.Errorf("%s is a date in which %w", Quoted(text), ErrDates)
	}
	return time.Time{},
		fmt.Errorf("%s is neither a number nor a time such as 2026-03-04T05:06:07Z or 2026-03-04 05:06",
			Quoted(text))
}

// Zoneless reports whether a text is a date, or a date and time, that names no zone.
func Zoneless(text string) bool {
	var x float64
	if text = strings.TrimSpace(text); text == "" || strings.HasSuffix(text, "Z") ||
		isNumber(text, &x) {
		return false
	}
	t, err := ReadTime(text, sentinelZone)
	return err == nil && t.Location() == sentinelZone
}

// sentinelZone has an offset that no text can name.
var sentinelZone = time.FixedZone("", 1)

func inForms(text string, zone *time.Location) (time.Time, bool) {
	if !isYearFirst(text) {
		return time.Time{}, false
	}
	forms := zonedForms
	if clock := text[len(time.DateOnly):]; !strings.ContainsAny(clock, "Z+-") {
		forms = localForms[min(strings.Count(clock, ":"), 2):][:1]
	}
	for _, form := range forms {
		if t, err := time.ParseInLocation(form, text, zone); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// splitDate splits a date with the year last, such as 4.3.2026 or 04/03/26, and the time that may
// follow it. The parts are the text, a number, the sign after it, a number, the year and the time.
// A regular expression would take most of the time in which a file is read.
func splitDate(text string) (m [6]string, ok bool) {
	digits := func(rest string) (number, after string) {
		n := 0
		for n < len(rest) && rest[n] >= '0' && rest[n] <= '9' {
			n++
		}
		return rest[:n], rest[n:]
	}
	rest := text
	for _, i := range []int{1, 3} {
		m[i], rest = digits(rest)
		if m[i] == "" || len(m[i]) > 2 || rest == "" || strings.IndexByte("./-", rest[0]) < 0 {
			return m, false
		}
		m[2], rest = cmp.Or(m[2], rest[:1]), rest[1:]
	}
	m[0] = text
	m[4], rest = digits(rest)
	m[5], ok = strings.CutPrefix(strings.TrimPrefix(rest, ","), " ")
	ok = rest == "" || ok && m[5] != "" && !strings.Contains(m[5], "\n")
	return m, ok && (len(m[4]) == 2 || len(m[4]) == 4)
}

// yearLast returns the parts of splitDate, or nil. 1.2.10 is a version, not a date.
func yearLast(text string) []string {
	parts, ok := splitDate(text)
	if !ok {
		return nil
	}
	m := slices.Clone(parts[:])
	if len(m[4]) == 4 {
		return m
	}
	a, b := digitsValue(m[1]), digitsValue(m[3])
	if min(a, b) < 1 || min(a, b) > 12 || max(a, b) > 31 || m[2] != "/" && len(m[1]+m[3]) < 4 {
		return nil
	}
	return m
}

func digitsValue(digits string) int {
	n, _ := strconv.Atoi(digits) // they are digits
	return n
}

// DateOrder returns the order of day and month in a date with the year last, if one is above 12.
// It is not certain for 21/03/15, which may begin with the year.
func DateOrder(text string) (order string, certain bool) {
	switch m := yearLast(text); {
	case m == nil:
	case digitsValue(m[1]) > 12 && digitsValue(m[3]) <= 12:
		return DatesDayFirst, len(m[4]) == 4
	case digitsValue(m[3]) > 12 && digitsValue(m[1]) <= 12:
		return DatesMonthFirst, true
	}
	return "", false
}

// SameEitherWay reports whether a text is a date such as 11.11.2026, which needs no order.
func SameEitherWay(text string) bool {
	m := yearLast(text)
	return m != nil && len(m[4]) == 4 && digitsValue(m[1]) == digitsValue(m[3])
}

// YearFirst rewrites a date with the year last to have the year first, if the order of day and
// month is given. Years of two digits are from 1969 to 2068, as in POSIX.
func YearFirst(text, order string) string {
	if order == "" {
		return text
	}
	m := yearLast(text)
	if m == nil {
		return text
	}
	day, month, year := m[1], m[3], m[4]
	if order == DatesMonthFirst {
		day, month = month, day
	}
	switch {
	case len(year) == 4:
	case year >= "69":
		year = "19" + year
	default:
		year = "20" + year
	}
	dash := func(number string) string { return "-0"[:3-len(number)] } // and a zero, if it is short
	return strings.TrimSpace(year + dash(month) + month + dash(day) + day + " " + m[5])
}
