// Package csvwriter writes all of choir's CSV. A cell may hold a customer's text, and a spreadsheet
// would run such text as a formula if it began with a sign such as =.
package csvwriter

import (
	"encoding/csv"
	"io"
)

// Writer is a buffered CSV writer.
type Writer struct {
	csv      *csv.Writer
	verbatim bool
	cells    []string
}

// New returns a writer of comma-separated output. It puts an apostrophe before each cell that a
// spreadsheet might evaluate. Signed numbers stay as they are.
func New(w io.Writer) *Writer { return NewSeparated(w, ',') }

// NewSeparated is like New, with another separator.
func NewSeparated(w io.Writer, separator rune) *Writer {
	out := csv.NewWriter(w)
	out.Comma = separator
	return &Writer{csv: out}
}

// Verbatim returns a writer that changes no cell. It is only for rows that choir itself reads
// again, in which an apostrophe would change the value.
func Verbatim(w io.Writer) *Writer { return &Writer{csv: csv.NewWriter(w), verbatim: true} }

// Write writes one row. It neither changes nor retains the slice.
func (w *Writer) Write(row []string) error {
	if w.verbatim {
		return w.csv.Write(row)
	}
	w.cells = w.cells[:0]
	for _, cell := range row {
		if isFormula(cell) {
			cell = "'" + cell
		}
		w.cells = append(w.cells, cell)
	}
	return w.csv.Write(w.cells)
}

// WriteAll writes the rows and flushes them.
func (w *Writer) WriteAll(rows [][]string) error {
	for _, row := range rows {
		if err := w.Write(row); err != nil {
			return err
		}
	}
	w.Flush()
	return w.Error()
}

// Flush writes the buffered rows. Error reports whether it failed.
func (w *Writer) Flush() { w.csv.Flush() }

// Error returns the error of an earlier Write or Flush.
func (w *Writer) Error() error { return w.csv.Error() }
