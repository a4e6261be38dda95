package schemas

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Patterns for the unambiguous date and time formats that spreadsheets and shop systems commonly
// write.
var (
	// looseDate matches 2020/3/4, 2020.3.4 and 2020年3月4日.
	looseDate = regexp.MustCompile(
		`^(\d{4})(?:[-/.]|年 ?)(\d\d?)(?:[-/.]|月 ?)(\d\d?)(?:日 ?|[T ] *|, |$)(.*)$`)
	// dayAndName matches "Wed, 4 Mar 2020", "4 Mar, 2020", "04-MAR-2020" and "4-Mar-20".
	dayAndName = regexp.MustCompile(
		`^(?:[A-Z]{3,9},? )?(\d\d?)[ /-]([A-Z]{3,9})(?:,? |[/-])(\d{4}|\d\d)(?:,? (.*))?$`)
	// nameAndDay matches "March 4, 2020".
	nameAndDay = regexp.MustCompile(
		`^(?:[A-Z]{3,9},? )?([A-Z]{3,9})\.? (\d\d?),? (\d{4})(?:,? (.*))?$`)
	// looseClock matches 02, 4:30 PM, 下午4:30 and 16时30分, optionally followed by a zone.
	looseClock = regexp.MustCompile(
		`^(上午|下午)? ?(\d\d?)(?:[:时](\d\d)(?:[:分](\d\d(?:\.\d+)?))?)?[时分秒]?` +
			`[ \x{202f}]?(AM|PM)? ?(Z|[+-]\d\d(?::?\d\d)?)?$`)
	// dottedClock matches 11.35 and 11.35.20 PM. They are times of day only after a date.
	dottedClock = regexp.MustCompile(`^\d\d?\.\d\d(?:\.\d\d)?(?: ?[AP]M)?$`)
	// abbreviatedZone matches a time of day that is followed by a zone such as IST or CEST. The
	// abbreviation does not determine an offset (IST is used in India, Ireland and Israel), so the
	// time is read like one without a zone.
	abbreviatedZone = regexp.MustCompile(`^(\d\d?:[\d:.]+(?:[ \x{202f}]?[AP]M)?) [A-Z]{2,3}T$`)
)

// ClockOnly reports whether text is a time of day without a date. Such a time is placed on 1
// January 1970. It has an hour, but no weekday or month.
func ClockOnly(text string) bool {
	at := strings.IndexByte(text, ':')
	return at > 0 && at <= len("下午 12") && looseClock.MatchString(strings.ToUpper(text))
}

// ZoneAbbreviation returns the zone at the end of a valid time, such as EST, or "" if ReadTime does
// not ignore any.
func ZoneAbbreviation(text string) string {
	if !strings.HasSuffix(text, "T") && !strings.HasSuffix(text, "t") {
		return ""
	}
	name := strings.ToUpper(text[strings.LastIndexByte(text, ' ')+1:])
	if name == "GMT" {
		return ""
	}
	return name
}

// strictTime converts a date or time in a loose format, such as 4 MAR 2020, to one of the ISO 8601
// layouts in localForms and zonedForms. The text must be in upper case. It returns "" if it does
// not recognise the format.
func strictTime(text string) string {
	var year, month, day, clock string
	if m := looseDate.FindStringSubmatch(text); m != nil {
		year, month, day, clock = m[1], m[2], m[3], m[4]
	} else if m := dayAndName.FindStringSubmatch(text); m != nil {
		year, month, day, clock = fullYear(m[3]), monthNumber(m[2]), m[1], m[4]
	} else if m := nameAndDay.FindStringSubmatch(text); m != nil {
		year, month, day, clock = m[3], monthNumber(m[1]), m[2], m[4]
	} else if ClockOnly(text) {
		year, month, day, clock = "1970", "1", "1", text
	} else if start, ok := periodStart(text); ok {
		return start.Format(time.DateOnly)
	} else {
		return ""
	}
	if dottedClock.MatchString(clock) {
		clock = strings.ReplaceAll(clock, ".", ":")
	}
	if strings.HasSuffix(clock, "T") {
		clock = abbreviatedZone.ReplaceAllString(clock, "$1")
	}
	m := looseClock.FindStringSubmatch(cmp.Or(clock, "0"))
	if m == nil {
		return ""
	}
	hour := digitsValue(m[2])
	if half := m[1] + m[5]; half != "" {
		if hour > 12 {
			return ""
		}
		hour %= 12
		if half == "PM" || half == "下午" {
			hour += 12
		}
	}
	return fmt.Sprintf("%s-%02s-%02sT%02d:%02s:%02s%s", year, month, day, hour, m[3], m[4], m[6])
}

// monthNumber returns the number of the month with the given upper-case English name or
// abbreviation. It returns "0" for other words.
func monthNumber(name string) string {
	for month := time.January; month <= time.December; month++ {
		if strings.HasPrefix(strings.ToUpper(month.String()), name) {
			return strconv.Itoa(int(month))
		}
	}
	return "0"
}
