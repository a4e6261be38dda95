package parse

import (
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
)

// StoredTimes describes the time column of a table.
type StoredTimes struct {
	// Typical is one of its values, or 0. If that is a count, so are a file's times. If it is a Unix
	// time, they get its unit.
	Typical float64
	// MayBeSerial is true if the values may be serial dates that version 6 stored as seconds.
	MayBeSerial bool
}

// timeNumbers holds what is known of the numbers in a file's time column.
type timeNumbers struct {
	// counts is true if the table holds counts, even though its schema may not say so.
	counts bool
	// unit is that of the table's Unix times, or else of the file's first time. It starts as zero.
	unit schemas.TimeUnit
	// The file's first serial date and its first count, as written.
	serial, count string
	rowIsSerial   bool // whether the current row's time is a serial date
	mayBeSerial   bool // see StoredTimes
	dated         bool // whether the file has a time that is more than a time of day
}

func newTimeNumbers(stored StoredTimes) timeNumbers {
	n := timeNumbers{counts: schemas.IsCount(stored.Typical), mayBeSerial: stored.MayBeSerial}
	if t, unit := schemas.TimeOf(stored.Typical); isPlausible(t) && unit.SinceEpoch() {
		n.unit = unit
	}
	return n
}

// date writes a serial date of time column c as a date. It returns other cells unchanged.
func (n *timeNumbers) date(c *schemas.Column, text string) string {
	if n.counts {
		return text
	}
	return schemas.DateText(c, text)
}

// observe records a trimmed cell of time column c, and its value.
func (n *timeNumbers) observe(c *schemas.Column, text string, x float64) {
	n.rowIsSerial = n.date(c, text) != text
	if n.mayBeSerial && text != "" && (!schemas.IsCount(x) || !strings.Contains(text, ":")) {
		n.dated = true
	}
	switch {
	case n.rowIsSerial && n.serial == "":
		n.serial = strings.Clone(text)
	case n.count == "" && schemas.IsCount(x) && IsPlainNumber(text):
		n.count = strings.Clone(text)
	}
}

// isDateInDigits reports whether a cell is a number such as 20260304. It has no time zone, which
// its value no longer shows once it is converted to Unix time.
func isDateInDigits(text string) bool {
	var x float64
	if !IsPlainNumber(text) || schemas.ParseNumber(text, &x) != nil {
		return false
	}
	_, unit := schemas.TimeOf(x)
	return !unit.SinceEpoch()
}

// checkTimeNumbers rejects a file whose times may be a counter that passes through the range of
// serial dates, or would join stored times that may have been misread. Call it after the last row.
func (f *rowReader) checkTimeNumbers() error {
	n := &f.fields.times.numbers
	if n.dated {
		return f.errStoredSerialDates()
	}
	if n.serial == "" || n.count == "" || f.fields.config.scoring != nil {
		return nil
	}
	return fmt.Errorf("%s: column %s: %s is a spreadsheet's serial date, but %s is not; correct the "+
		"cell, or set counter: true on the column if its numbers only order the rows", f.name,
		schemas.TimeColumn(f.schema).Name, n.serial, n.count)
}

func (f *rowReader) errStoredSerialDates() error {
	fix := "if they are dates, delete the table's imports and import the files again"
	if !schemas.HasParts(f.schema) {
		fix += "; if they only order the rows, set counter: true on the column with choir data schema FILE"
	}
	return fmt.Errorf("%s: column %s: the table's times look like a spreadsheet's serial dates, but are "+
		"stored as times in 1970; %s", f.name, schemas.TimeColumn(f.schema).Name, fix)
}
