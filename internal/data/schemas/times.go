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

// Values of parse.Config.Dates, which select the day/month order of dates such as 03/04/2026.
const (
	DatesDayFirst   = "day-first"
	DatesMonthFirst = "month-first"
)

// ErrDates is wrapped by errors about dates whose day/month order is ambiguous.
var ErrDates = errors.New("the order of day and month is ambiguous")

// The accepted layouts for dates that start with the year. Before they are matched, the space
// between date and time is replaced by T. A text with n colons and no zone is matched against
// localForms[n].
var (
	localForms = []string{"2006-01-02", "2006-01-02T15:04", "2006-01-02T15:04:05"}
	zonedForms = []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07",
		"2006-01-02T15:04Z07:00"}
)

// isNumber reports whether a time value is a plain number, and if so stores it in x. It rules out
// dates before it tries to parse, because most times are dates and a failed parse is expensive.
func isNumber(text string, x *float64) bool {
	return !isYearFirst(text) && !strings.Contains(text, ":") && ParseNumber(text, x) == nil
}

func isYearFirst(text string) bool {
	return len(text) >= len(time.DateOnly) && text[4] == '-' && text[7] == '-'
}

// parseTime converts a date and time, or a serial date, to Unix seconds. It returns other numbers
// unchanged. A time without a zone is in the column's zone, or in UTC if the column has none.
func (c *Column) parseTime(text string) (float64, error) {
	text = DateText(c, text)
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

// ReadTime parses a date and time. If the text has no time zone, it is interpreted in the given
// zone.
func ReadTime(text string, zone *time.Location) (time.Time, error) {
	if t, ok := readISO(text, zone); ok {
		return t, nil
	}
	return readAnyTime(text, zone)
}

func readAnyTime(text string, zone *time.Location) (time.Time, error) {
	plain := strings.ToUpper(text)
	if bare := strings.TrimSuffix(strings.TrimSuffix(plain, " UTC"), " GMT"); bare != plain {
		plain, zone = bare, time.UTC
	}
	loose := plain
	if date, rest, found := strings.Cut(plain, " "); found {
		plain = date + "T" + strings.ReplaceAll(rest, " ", "") // drops any space before the zone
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

// Zoneless reports whether text is a date, or a date and time, without a time zone.
func Zoneless(text string) bool {
	var x float64
	if text = strings.TrimSpace(text); text == "" || strings.HasSuffix(text, "Z") ||
		isNumber(text, &x) {
		return false
	}
	t, err := ReadTime(text, sentinelZone)
	return err == nil && t.Location() == sentinelZone
}

// sentinelZone marks parsed times that had no zone. Its offset of one second cannot be written in
// any accepted format.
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

// splitDate splits a date that ends with the year, such as 4.3.2026 or 04/03/26, optionally
// followed by a time. The elements of m are the whole text, the first number, the separator, the
// second number, the year and the time. It is hand-written because a regular expression would
// dominate the time spent reading a file.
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

// yearLast returns the result of splitDate if text is a plausible date that ends with the year.
// Otherwise it returns nil, for example for 1.2.10, which is more likely a version number.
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
	n, _ := strconv.Atoi(digits) // cannot fail: the input has only digits
	return n
}

// DateOrder infers whether the day or the month comes first in a date that ends with the year. It
// returns "" unless exactly one of the first two numbers is above 12. The second result is false
// for a date such as 21/03/15, which could also start with the year.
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

// SameEitherWay reports whether text is a date whose day equals its month, such as 11.11.2026, so
// that the order does not matter.
func SameEitherWay(text string) bool {
	m := yearLast(text)
	return m != nil && len(m[4]) == 4 && digitsValue(m[1]) == digitsValue(m[3])
}

// YearFirst converts a date that ends with the year to year-first format, using the given day/month
// order. It returns text unchanged if order is empty or text is not such a date.
func YearFirst(text, order string) string {
	if order == "" {
		return text
	}
	m := yearLast(text)
	if m == nil {
		return text
	}
	day, month, year := m[1], m[3], fullYear(m[4])
	if order == DatesMonthFirst {
		day, month = month, day
	}
	dash := func(number string) string { return "-0"[:3-len(number)] } // "-0" before a single digit
	return strings.TrimSpace(year + dash(month) + month + dash(day) + day + " " + m[5])
}

// fullYear maps a year of two digits to one from 1969 to 2068, as POSIX does.
func fullYear(year string) string {
	switch {
	case len(year) == 4:
		return year
	case year >= "69":
		return "19" + year
	}
	return "20" + year
}
