package schemas

import (
	"regexp"
	"time"
)

// monthOrWeek matches the months 2026-12, 2026/12 and 2026年12月, and the ISO week 2026-W52.
var monthOrWeek = regexp.MustCompile(
	`^((?:19|20)\d\d)(?:[-/](\d\d?)|年 ?(\d\d?)月|-?[Ww](\d\d?))$`)

// IsPeriod reports whether text names a month or an ISO week.
func IsPeriod(text string) bool {
	_, ok := periodStart(text)
	return ok
}

// periodStart returns the first day of a month or an ISO week, in UTC.
func periodStart(text string) (time.Time, bool) {
	if len(text) < len("2026-1") || len(text) > len("2026年 12月") || isYearFirst(text) {
		return time.Time{}, false // drafts test every date, so avoid the regular expression
	}
	m := monthOrWeek.FindStringSubmatch(text)
	if m == nil {
		return time.Time{}, false
	}
	year, n := digitsValue(m[1]), digitsValue(m[2]+m[3]+m[4])
	if m[4] == "" {
		return time.Date(year, time.Month(n), 1, 0, 0, 0, 0, time.UTC), n >= 1 && n <= 12
	}
	day := time.Date(year, 1, 4+7*(n-1), 0, 0, 0, 0, time.UTC) // 4 January is always in week 1
	_, week := day.ISOWeek()
	return day.AddDate(0, 0, -int(day.Weekday()+6)%7), week == n
}
