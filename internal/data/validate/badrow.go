package validate

import (
	"fmt"

	"choir.example/internal/present/format"
)

// BadRow is the error for an invalid row that can be skipped.
type BadRow struct {
	Err error // says where the row is and why it is invalid; never nil

	Line int    // line on which the row starts; 0 if unknown
	Part string // file that holds the row, if the input is a Parquet directory

	// faults is a pointer rather than a slice, so that BadRow values can be compared with ==.
	faults *[]CellError
}

// BadRows receives bad rows.
type BadRows interface {
	// Take handles one bad row. If it returns an error, reading stops.
	Take(*BadRow) error
}

// CellErrors returns all errors in the row. A row passed to BadRows.Take has at least one.
func (b *BadRow) CellErrors() []CellError {
	if b.faults == nil {
		return nil
	}
	return *b.faults
}

// CellError is one error in a row.
type CellError struct {
	Column string // empty if the error applies to the whole row
	Err    error  // never nil
}

// NewBadRow returns the error for a row of the named file. faults must not be empty.
func NewBadRow(name string, line int, faults ...CellError) *BadRow {
	err := faults[0].Err
	if column := faults[0].Column; column != "" {
		err = fmt.Errorf("column %s: %w", column, err)
	}
	return &BadRow{Err: fmt.Errorf("%s:%d: %w", name, line, err), Line: line, faults: &faults}
}

// Error returns the message of Err.
func (b *BadRow) Error() string { return b.Err.Error() }

// Unwrap returns Err.
func (b *BadRow) Unwrap() error { return b.Err }

// BadRowLimit skips the bad rows of a file, up to a maximum.
type BadRowLimit struct {
	Max int
	// Handler, if not nil, receives every bad row. With a Handler, reading continues even if there
	// are more than Max bad rows. The Check method enforces the limit at the end of the file
	// instead.
	Handler BadRows

	first error // error of the first row passed to Handler
}

// Add records a bad row in `skipped`. It returns an error if reading must stop. `err` is the error
// to report for the row, and must wrap `bad`.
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

// Check returns an error if Handler has received more than Max rows. Call it after the last row.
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
