// Package format formats sizes, counts, metrics and untrusted text for display. Commands, the
// console and reports all use it, so that a value looks the same everywhere.
package format

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Integer is the set of integer types that choir uses for sizes and counts.
type Integer interface {
	~int | ~int32 | ~int64 | ~uint | ~uint32 | ~uint64
}

// Bytes formats a size with three significant digits and a decimal unit: 512 B, 1.50 kB, 36.2 kB,
// 480 MB.
func Bytes[N Integer](n N) string {
	unit, symbol := ByteUnit(float64(n))
	value, decimals := float64(n)/unit, 0
	switch {
	case unit == 1:
	case value < 9.995:
		decimals = 2
	case value < 99.95:
		decimals = 1
	}
	return strconv.FormatFloat(value, 'f', decimals, 64) + " " + symbol
}

// ByteUnit returns the unit that Bytes uses for a size, such as 1000 and "kB".
func ByteUnit(bytes float64) (unit float64, symbol string) {
	unit, symbol = 1, "B"
	for _, larger := range []string{"kB", "MB", "GB", "TB"} {
		// From 999.5 on, the value would be rounded to 1000, so the next larger unit is used.
		if bytes < 999.5*unit {
			break
		}
		unit, symbol = 1000*unit, larger
	}
	return unit, symbol
}

// Count formats a number followed by a noun whose plural ends in s: 1 node, 3 nodes.
func Count[N Integer](n N, noun string) string { return Plural(fmt.Sprint(n), noun, noun+"s") }

// Plural appends the singular or plural form of a noun to an already formatted number.
func Plural(number, one, many string) string {
	if number == "1" {
		return number + " " + one
	}
	return number + " " + many
}

// Thousands inserts a thousands separator into a formatted integer.
func Thousands(digits, separator string) string {
	for i := len(digits) - 3; i > 0 && digits[i-1] != '-'; i -= 3 {
		digits = digits[:i] + separator + digits[i:]
	}
	return digits
}

// zeroUnits matches the zero seconds, or the zero minutes and seconds, that end a duration.
var zeroUnits = regexp.MustCompile(`\b(\d+h)0m0s\b|\b((?:\d+h)?\d+m)0s\b`)

// ShortDurations removes trailing zero units from the durations in a text: 24h0m0s becomes 24h.
func ShortDurations(text string) string { return zeroUnits.ReplaceAllString(text, "$1$2") }

// Shorten cuts a text after at most n characters, between words if possible, and marks the cut.
func Shorten(text string, n int) string {
	letters := []rune(text)
	if len(letters) <= n {
		return text
	}
	text = string(letters[:n])
	if i := strings.LastIndexByte(text, ' '); i > 0 {
		text = text[:i+1]
	}
	return text + "…"
}
