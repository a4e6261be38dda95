package data

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// Values of CSV.Dates, for dates such as 03/04/2026.
const (
	DatesDayFirst   = "day-first"
	DatesMonthFirst = "month-first"
)

// ErrDates is wrapped by errors about dates in which day and month could be swapped.
var ErrDates = errors.New("day and month could be swapped")

// timeForms lists the accepted forms of dates with the year first, after blanks are replaced by T.
var timeForms = []string{
	time.RFC3339, "2006-01-02", "2006-01-02T15:04:05", "2006-01-02T15:04",
	"2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04Z07:00",
}

// parseTime reads a number, or a date and time as seconds since 1970. Without a zone it is UTC.
func parseTime(text string) (float64, error) {
	var x float64
	if err := ParseNumber(text, &x); err == nil && !math.IsNaN(x) && !math.IsInf(x, 0) {
		return x, nil
	}
	t, err := ReadTime(text, time.UTC)
	if err != nil {
		return 0, err
	}
	return float64(t.Unix()) + float64(t.Nanosecond())/1e9, nil
}

// ReadTime reads a date and time. zone applies if the text names none.
func ReadTime(text string, zone *time.Location) (time.Time, error) {
	plain := strings.ToUpper(text)
	if bare := strings.TrimSuffix(strings.TrimSuffix(plain, " UTC"), " GMT"); bare != plain {
		plain, zone = bare, time.UTC
	}
	if date, rest, found := strings.Cut(plain, " "); found {
		plain = date + "T" + strings.ReplaceAll(rest, " ", "") // there may be a blank before the zone
	}
	if len(plain) >= 10 && plain[4] == '/' && plain[7] == '/' {
		plain = strings.ReplaceAll(plain[:10], "/", "-") + plain[10:]
	}
	for _, form := range timeForms {
		if t, err := time.ParseInLocation(form, plain, zone); err == nil {
			return t, nil
		}
	}
	if otherDate.MatchString(text) {
		return time.Time{}, fmt.Errorf("%s is a date in which %w", Quoted(text), ErrDates)
	}
	return time.Time{},
		fmt.Errorf("%s is neither a number nor a time such as 2026-03-04T05:06:07Z or 2026-03-04 05:06",
			Quoted(text))
}

// otherDate matches a date with the year last, optionally with a time after it.
var otherDate = regexp.MustCompile(`^(\d{1,2})([./-])(\d{1,2})[./-](\d{4})(?:,? (.+))?$`)

// YearFirst rewrites a date with the year last to have the year first, if the order of day and
// month is given.
func YearFirst(text, order string) string {
	m := otherDate.FindStringSubmatch(text)
	if m == nil || order == "" {
		return text
	}
	day, month := m[1], m[3]
	if order == DatesMonthFirst {
		day, month = month, day
	}
	return strings.TrimSpace(fmt.Sprintf("%s-%02s-%02s %s", m[4], month, day, m[5]))
}
