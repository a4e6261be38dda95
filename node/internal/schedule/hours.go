package schedule

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// hours is the part of the day in which a node trains, from the first hour up to but excluding the
// second. It may span midnight. The zero value is the whole day.
type hours struct{ from, to int }

// parseHours parses a range such as "22-6". An empty text is the whole day.
func parseHours(text string) (hours, error) {
	if text == "" {
		return hours{}, nil
	}
	var h hours
	var rest string
	n, _ := fmt.Sscanf(text+" ", "%d-%d%s", &h.from, &h.to, &rest)
	if n != 2 || h.from < 0 || h.from > 23 || h.to < 0 || h.to > 24 || h.from == h.to ||
		strings.ContainsAny(text, "+ ") {
		return hours{}, errors.New(`want two different hours of the day such as "22-6"`)
	}
	return h, nil
}

// contains reports whether a time is within the hours.
func (h hours) contains(t time.Time) bool {
	if h == (hours{}) {
		return true
	}
	if h.from < h.to {
		return t.Hour() >= h.from && t.Hour() < h.to
	}
	return t.Hour() >= h.from || t.Hour() < h.to
}

// CheckHours refuses a text that is no range of hours.
func CheckHours(text string) error {
	_, err := parseHours(text)
	return err
}
