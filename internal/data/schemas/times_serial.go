package schemas

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A spreadsheet stores a date as the days since 1900, and exports that number if the cell has lost
// its format. In a time column such a number is a date, unless the column sets Counter.

// The range of serial dates, which covers the years 1954 to 2119.
const (
	minSerialDate = 20_000
	maxSerialDate = 80_000
)

func isSerialDate(x float64) bool { return x >= minSerialDate && x < maxSerialDate }

// IsRecentSerialDate reports whether a number is the serial date of a day from 2000 to 2099.
func IsRecentSerialDate(x float64) bool { return x >= 36_526 && x < 73_051 }

// SerialDate converts a serial date, such as 46113.125 or 46113,125, to a time without a zone, such
// as 2026-04-01 03:00:00. It returns any other text unchanged.
func SerialDate(text string) (date string, ok bool) {
	const digits = len("46113")
	if len(text) < digits || len(text) > digits && text[digits] != '.' && text[digits] != ',' {
		return text, false
	}
	x, err := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64)
	if err != nil || !isSerialDate(x) {
		return text, false
	}
	days := math.Floor(x)
	day := time.Date(1899, 12, 30+int(days), 0, 0, 0, 0, time.UTC)
	if x == days {
		return day.Format(time.DateOnly), true
	}
	return day.Add(sinceMidnight(text[digits+1:])).Format("2006-01-02 15:04:05.999"), true
}

// SerialFrom1904 converts a recent serial date that counts from 1904 to one that counts from 1900.
// It returns any other text unchanged.
func SerialFrom1904(text string) string {
	const daysBetween = 1462
	whole := text[:len(text)-len(strings.TrimLeft(text, "0123456789"))]
	days, err := strconv.Atoi(whole)
	if err != nil || !IsRecentSerialDate(float64(days)) {
		return text
	}
	return strconv.Itoa(days+daysBetween) + text[len(whole):]
}

// sinceMidnight converts the decimals of a fraction of a day. It rounds to the precision that they
// have, because 0.08333 stands for 02:00:00.
func sinceMidnight(decimals string) time.Duration {
	precision := time.Second
	if len(decimals) >= 8 {
		precision = time.Millisecond
	}
	return time.Duration(decimalValue("0."+decimals) * float64(24*time.Hour)).Round(precision)
}

// DateText returns a cell of time column c, with a serial date written as a date.
func DateText(c *Column, text string) string {
	if !c.Counter {
		text, _ = SerialDate(text)
	}
	return text
}

// IsCount reports whether a value of a time column is too small to be a date.
func IsCount(stored float64) bool { return stored > 0 && stored < minDateNumber }

// TimeColumn returns the time column, or nil.
func TimeColumn(s *Schema) *Column {
	return s.columnThat(func(c *Column) bool { return c.Kind == Time })
}

// HasCounter reports whether the time column sets Counter.
func HasCounter(s *Schema) bool {
	return s.columnThat(func(c *Column) bool { return c.Counter }) != nil
}

// WithCounter returns a schema whose time column, if there is one, sets Counter.
func WithCounter(s *Schema) *Schema {
	i := s.timeColumn()
	if i < 0 || s.Columns[i].Counter {
		return s
	}
	out := *s
	out.Columns = slices.Clone(s.Columns)
	out.Columns[i].Counter = true
	return &out
}

func (s *Schema) checkCounter() error {
	if HasCounter(s) && HasParts(s) {
		return errors.New("a counter has no hour, weekday or month; remove counter, or the columns " +
			"with part")
	}
	return nil
}
