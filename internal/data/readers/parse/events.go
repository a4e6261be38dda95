package parse

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// eventLayout returns the layout of an event log, or nil if the rows are read as other rows are.
func eventLayout(s *schemas.Schema, config Parser) *schemas.EventLayout {
	if s.Problem() != schemas.Events || config.scoring != nil || config.Unlabelled {
		return nil
	}
	return new(schemas.EventPlaces(s))
}

// eventMayOmit reports whether an event needs no value in column c. checkEvent decides whether the
// remaining values suffice. The table gives a time to an event of a batch.
func (f *rowReader) eventMayOmit(c *schemas.Column) bool {
	return f.events != nil && (c.Name == f.schema.Label || c.Owner || c.Session || c.Search ||
		c.Event && !c.Required || c.Kind == schemas.Time && f.fields.config.Batch)
}

// checkEvent is finishRow for an event log. A row of a file that is no event passes, so that
// countRow counts it.
func (f *rowReader) checkEvent(row schemas.Row) error {
	s, batch := f.schema, f.fields.config.Batch
	switch visitor, action := f.events.HasVisitor(row), f.events.HasAction(row); {
	case len(f.faults) > 0:
	case batch && !visitor:
		return f.incomplete("visitor", func(c *schemas.Column) bool { return c.Session || c.Owner })
	case batch && !action:
		return f.incomplete("item or search word",
			func(c *schemas.Column) bool { return c.Name == s.Label || c.Search })
	case !visitor || !action:
	case f.lacksKey != "":
		return f.columnError(f.lacksKey, errNoKey)
	case !batch && math.IsNaN(row[f.events.Time]):
		k := slices.Index(f.places, f.events.Time)
		return f.columnError(s.Columns[k].Name, errors.New("the value is missing"))
	}
	return nil
}

// incomplete returns the error for an event that needs a value in one of the selected columns.
func (f *rowReader) incomplete(what string, supplies func(*schemas.Column) bool) error {
	var names string
	for k := range f.schema.Columns {
		if c := &f.schema.Columns[k]; supplies(c) && names == "" {
			names = c.Name
		} else if supplies(c) {
			names += " or " + c.Name
		}
	}
	err := fmt.Errorf("the event has no %s; set %s", what, names)
	if further := f.skipped.Further; len(further) > 0 && f.table == nil {
		err = fmt.Errorf("%w; the schema has no column %s", err, schemas.QuotedList(further))
	}
	return usererr.WithKind(err, validate.ErrIncompleteEvent)
}

// countEvent reports whether a valid row is an event. Otherwise it counts the row as skipped.
func (f *rowReader) countEvent(row schemas.Row) bool {
	switch {
	case !f.events.HasAction(row):
		f.skipped.NoOutcome++
	case !f.events.HasVisitor(row):
		f.skipped.NoOwner++
	default:
		return true
	}
	return false
}

// allowOmitted marks the columns that events may omit as present, unless an unknown column may be
// one of them under another name. has[k] is true if the input has column k. It returns the columns
// that it has marked.
func (f *rowReader) allowOmitted(has []bool, unknown []string) (omitted []int) {
	for k := 0; k < len(has) && len(unknown) == 0; k++ {
		if !has[k] && f.eventMayOmit(&f.schema.Columns[k]) {
			has[k], omitted = true, schemas.AppendWithParts(f.schema, omitted, k)
		}
	}
	return omitted
}
