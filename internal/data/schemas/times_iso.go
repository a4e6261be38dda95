package schemas

import "time"

// readISO is the fast path of ReadTime. It reads the forms that most programs write: 2026-03-04,
// and 2026-03-04 05:06:07 with a space or a T, an optional fraction and an optional Z.
func readISO(text string, zone *time.Location) (_ time.Time, ok bool) {
	if !isYearFirst(text) {
		return time.Time{}, false
	}
	century, year := twoDigits(text, 0), twoDigits(text, 2)
	month, day := twoDigits(text, 5), twoDigits(text, 8)
	var hour, minute, second, nanos int
	if clock := text[len(time.DateOnly):]; clock != "" {
		if clock[len(clock)-1] == 'Z' {
			clock, zone = clock[:len(clock)-1], time.UTC
		}
		const length = len("T05:06:07")
		if len(clock) < length || clock[0] != 'T' && clock[0] != ' ' ||
			clock[3] != ':' || clock[6] != ':' {
			return time.Time{}, false
		}
		hour, minute, second = twoDigits(clock, 1), twoDigits(clock, 4), twoDigits(clock, 7)
		nanos = nanosOf(clock[length:])
	}
	if century|year|month|day|hour|minute|second|nanos < 0 || month < 1 || month > 12 || day < 1 ||
		hour > 23 || minute > 59 || second > 59 {
		return time.Time{}, false
	}
	year += 100 * century
	// Day 0 of the next month is the last day of this one.
	if day > 28 && day > time.Date(year, time.Month(month+1), 0, 0, 0, 0, 0, time.UTC).Day() {
		return time.Time{}, false
	}
	return time.Date(year, time.Month(month), day, hour, minute, second, nanos, zone), true
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

// twoDigits returns the number at text[at:at+2], or -1.
func twoDigits(text string, at int) int {
	if !isDigit(text[at]) || !isDigit(text[at+1]) {
		return -1
	}
	return 10*int(text[at]-'0') + int(text[at+1]-'0')
}

// nanosOf converts a fraction of a second, such as .25 or "". It returns -1 for any other text.
func nanosOf(fraction string) int {
	if fraction == "" {
		return 0
	}
	if fraction[0] != '.' || len(fraction) < 2 || len(fraction) > len(".123456789") {
		return -1
	}
	nanos, unit := 0, int(time.Second)
	for _, b := range []byte(fraction[1:]) {
		if !isDigit(b) {
			return -1
		}
		unit /= 10
		nanos += unit * int(b-'0')
	}
	return nanos
}
