package parse

import (
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
)

// timeNumbers holds what is known of the numbers in a file's time column.
type timeNumbers struct {
	// counts is true if the table holds counts, even though its schema may not say so.
	counts bool
	// The file's first serial date and its first count, as written.
	serial, count string
	rowIsSerial   bool // whether the current row's time is a serial date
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
	switch {
	case n.rowIsSerial && n.serial == "":
		n.serial = strings.Clone(text)
	case n.count == "" && schemas.IsCount(x) && IsPlainNumber(text):
		n.count = strings.Clone(text)
	}
}

// checkTimeNumbers rejects a file whose times may be a counter that passes through the range of
// serial dates. Call it after the last row.
func (f *rowReader) checkTimeNumbers() error {
	n := &f.fields.times.numbers
	if n.serial == "" || n.count == "" || f.fields.config.scoring != nil {
		return nil
	}
	return fmt.Errorf("%s: column %s: %s is a spreadsheet's serial date, but %s is not; correct the "+
		"cell, or set counter: true on the column if its numbers only order the rows", f.name,
		schemas.TimeColumn(f.schema).Name, n.serial, n.count)
}
