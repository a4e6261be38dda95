package schemas

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	// isoDuration matches ISO 8601 durations such as P1DT2H. PostgreSQL gives each part its own sign.
	// Years and months match only if they are zero.
	isoDuration = regexp.MustCompile(strings.ReplaceAll(
		`^(-)?P(?:0+Y)?(?:0+M)?(?:#W)?(?:#D)?(?:T(?:#H)?(?:#M)?(?:#S)?)?$`, "#", `(-?\d+(?:\.\d+)?)`))
	// durationWords matches a number and its unit, such as "-3 days", at the start of a text.
	durationWords = regexp.MustCompile(`^([+-]?\d+(?:\.\d+)?) ?(\pL+),? ?`)
	// durationClock matches 26:48:40.5. The seconds are required, because 26:48 could start with
	// either hours or minutes.
	durationClock = regexp.MustCompile(`^([+-])?(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$`)
)

// ParseDuration parses a duration as databases and data frames write it: "26:48:40", "3 days",
// "-1 days +02:03:04.5" or "P1DT2H". It returns false for a plain number, and for months and years,
// which have no fixed length.
func ParseDuration(text string) (time.Duration, bool) {
	parse := wordSeconds
	if strings.HasPrefix(strings.TrimPrefix(text, "-"), "P") {
		parse = isoSeconds
	}
	seconds, ok := parse(text)
	if !ok || !(math.Abs(seconds) < math.MaxInt64/1e9) {
		return 0, false
	}
	whole, fraction := math.Modf(seconds)
	return time.Duration(whole)*time.Second + time.Duration(math.Round(fraction*1e6))*time.Microsecond,
		true
}

func isoSeconds(text string) (seconds float64, ok bool) {
	m := isoDuration.FindStringSubmatch(text)
	if m == nil || strings.HasSuffix(text, "T") {
		return 0, false
	}
	for i, unit := range []string{"weeks", "days", "hours", "minutes", "seconds"} {
		if number := m[2+i]; number != "" {
			seconds, ok = seconds+decimalValue(number)*unitSeconds(unit), true
		}
	}
	if m[1] == "-" {
		seconds = -seconds
	}
	return seconds, ok
}

// wordSeconds parses numbers with units, optionally followed by a clock. Each part has its own
// sign.
func wordSeconds(text string) (seconds float64, ok bool) {
	for text != "" {
		if m := durationClock.FindStringSubmatch(text); m != nil {
			clock := 3600*decimalValue(m[2]) + 60*decimalValue(m[3]) + decimalValue(m[4])
			if m[1] == "-" {
				clock = -clock
			}
			return seconds + clock, true
		}
		m := durationWords.FindStringSubmatch(text)
		if m == nil || unitSeconds(m[2]) == 0 {
			return 0, false
		}
		seconds, ok, text = seconds+decimalValue(m[1])*unitSeconds(m[2]), true, text[len(m[0]):]
	}
	return seconds, ok
}

// unitSeconds returns the length of a unit of time, or 0 if the word is not one. Single letters are
// not units, because 5m may be minutes, months or metres.
func unitSeconds(word string) float64 {
	switch strings.TrimSuffix(strings.ToLower(word), "s") {
	case "week":
		return 7 * 24 * 3600
	case "day", "天":
		return 24 * 3600
	case "hour", "hr", "小时":
		return 3600
	case "minute", "min", "分钟":
		return 60
	case "second", "sec", "秒":
		return 1
	}
	return 0
}

func decimalValue(number string) float64 {
	x, _ := strconv.ParseFloat(number, 64) // the syntax is valid; an overflow gives infinity
	return x
}
