package validate

import (
	"fmt"

	"choir.example/internal/present/format"
)

// BadRow is the error for a row that can be left out.
type BadRow struct {
	Err error // where and why; not nil

	Line int    // line on which the row begins; 0 if unknown
	Part string // the file in a folder of Parquet parts that has this line; otherwise empty

	faults *[]Fault // a pointer, so that a BadRow is comparable
}

// BadRows receives bad rows.
type BadRows interface {
	// Take receives a row. If it returns an error, reading stops.
	Take(*BadRow) error
}

// Faults returns everything that is wrong in a row that BadRows.Take receives, at least one fault.
func (b *BadRow) Faults() []Fault {
	if b.faults == nil {
		return nil
	}
	return *b.faults
}

// Fault is one thing that is wrong in a row.
type Fault struct {
	Column string // empty if it concerns the whole row
	Err    error  // not nil
}

// NewBadRow returns the error for a row with at least one fault.
func NewBadRow(name string, line int, faults ...Fault) *BadRow {
	err := faults[0].Err
	if column := faults[0].Column; column != "" {
		err = fmt.Errorf("column %s: %w", column, err)
	}
	return &BadRow{Err: fmt.Errorf("%s:%d: %w", name, line, err), Line: line, faults: &faults}
}

// Error is the text of Err.
func (b *BadRow) Error() string { return b.Err.Error() }

// Unwrap is Err.
func (b *BadRow) Unwrap() error { return b.Err }

// BadRowLimit skips the bad rows of a file, up to a maximum.
type BadRowLimit struct {
	Max int
	// Handler receives every bad row, and the limit then applies only in Check. It may be nil.
	Handler BadRows

	first error // of the first row that Handler received
}

// Add counts a bad row in skipped, and returns an error if reading must stop. err wraps bad.
func (l *BadRowLimit) Add(bad *BadRow, err error, skipped *Skipped) error {
	const maxListed = 5
	switch {
	case l.Handler != nil:
		if l.first == nil {
			l.first = err
		}
		if err := l.Handler.Take(bad); err != nil {
			return err
		}
	case skipped.Rows >= l.Max:
		return l.exceeded(err)
	}
	skipped.Rows++
	if len(skipped.First) < maxListed {
		skipped.First = append(skipped.First, err.Error())
	}
	return nil
}

// Check returns an error after the last row if Handler has received more than Max rows.
func (l *BadRowLimit) Check(skipped *Skipped) error {
	if l.first == nil || skipped.Rows <= l.Max {
		return nil
	}
	return l.exceeded(l.first)
}

func (l *BadRowLimit) exceeded(err error) error {
	if l.Max <= 0 {
		return err
	}
	return fmt.Errorf("%w; more than %s bad", err,
		format.Plural(fmt.Sprint(l.Max), "row is", "rows are"))
}
