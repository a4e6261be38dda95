package datatest

import (
	"math"
	"testing"

	"choir.example/internal/data/schemas"
)

// Derived is a cell of a derived column and the value that every way of reading it must give.
type Derived struct {
	Column schemas.Column // has no name yet
	Start  string         // the row's time
	Cell   any            // a JSON value
	Want   float64
}

// DerivedCases returns cells for each kind of derived column.
func DerivedCases() []Derived {
	const start = "2026-03-01 12:00"
	nan := math.NaN()
	fraud := schemas.Column{OneOf: []string{"Suspected Fraud", "4"}}
	unpaid := schemas.Column{OneOf: []string{"false"}}
	filled := schemas.Column{Filled: true}
	hours := schemas.Column{Duration: "hours", Min: -100, Max: 100}
	days := schemas.Column{Since: "at", Min: -100, Max: 100}
	seconds := schemas.Column{Since: "at", Duration: "seconds", Max: 1e9}
	return []Derived{
		{fraud, start, "Suspected Fraud", 1}, {fraud, start, " SUSPECTED  fraud ", 1},
		{fraud, start, "COMPLETE", 0}, {fraud, start, "None", 0}, {fraud, start, "T", 0},
		{fraud, start, 4.0, 1}, {fraud, start, "4.0", 1}, {fraud, start, 1.0, 0},
		{fraud, start, true, 1}, {fraud, start, false, 0}, {fraud, start, "TRUE", 1},
		{fraud, start, "", nan}, {fraud, start, "NULL", nan},
		{unpaid, start, false, 1}, {unpaid, start, "FALSE", 1}, {unpaid, start, true, 0},

		{filled, start, "2026-03-04 05:06", 1}, {filled, start, "Yes", 1}, {filled, start, 12.5, 1},
		{filled, start, true, 1}, {filled, start, "", 0}, {filled, start, "N/A", 0},
		{filled, start, "no", 0}, {filled, start, false, 0}, {filled, start, 0.0, 0},
		{filled, start, "$0.00", 0}, {filled, start, "0000-00-00 00:00:00", 0},

		{hours, start, "26:30:00", 26.5}, {hours, start, "1 day 02:30:00", 26.5},
		{hours, start, "P1DT2H", 26}, {hours, start, "-1 days +02:00:00", -22},
		{hours, start, 2.5, 2.5}, {hours, start, "-3", -3}, {hours, start, "", nan},
		{hours, start, "NaT", nan},

		{days, start, "2026-03-04", 2.5}, {days, start, "2026-03-04T14:00:00+08:00", 2.75},
		{days, start, "Mar 4 2026 6:00 PM", 3.25}, {days, start, "2026-02-28 12:00", -1},
		{days, start, 20260304.0, 2.5}, {days, start, 1772582400.0, 2.5},
		{days, start, "1772582400000", 2.5}, {days, "20260301", "2026-03-04", 3},
		{days, "1772366400000", "2026-03-04", 2.5}, {days, start, 2.5, 2.5}, {days, "", "7", 7},
		{days, start, "", nan}, {days, start, "NULL", nan}, {days, "", "2026-03-04", nan},
		{seconds, start, "2027-03-01 12:00", 365 * 86400},
	}
}

// Schema returns a schema with the columns x, n, at and y. The case's column is x, which is the
// label if asLabel is true, and an input otherwise. It is the first value of a row.
func (d Derived) Schema(t testing.TB, asLabel bool) *schemas.Schema {
	t.Helper()
	d.Column.Name = "x"
	s := &schemas.Schema{Name: "derived", Unit: "order", Label: "y", Columns: []schemas.Column{
		d.Column, {Name: "n", Kind: schemas.Numeric, Max: 9}, {Name: "at", Kind: schemas.Time},
		{Name: "y", Kind: schemas.Boolean}}}
	if asLabel {
		s.Label = "x"
	}
	s.Complete()
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s
}
