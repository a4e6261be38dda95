// Package csvwriter writes all of choir's CSV. A cell may hold a customer's text, and a spreadsheet
// would run such text as a formula if it began with a sign such as =.
package csvwriter

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"io"
	"unicode"
	"unicode/utf8"
)

// Writer is a buffered CSV writer.
type Writer struct {
	buffer   *bufio.Writer
	csv      *csv.Writer // shares the buffer, and writes the rows that need quotes
	verbatim bool
	cells    []string
	line     []byte
}

// New returns a writer of comma-separated output. It puts an apostrophe before each cell that a
// spreadsheet might evaluate. Signed numbers stay as they are.
func New(w io.Writer) *Writer { return NewSeparated(w, ',') }

// NewSeparated is like New, with another separator.
func NewSeparated(w io.Writer, separator rune) *Writer {
	buffer := bufio.NewWriter(w)
	out := csv.NewWriter(buffer)
	out.Comma = separator
	return &Writer{buffer: buffer, csv: out}
}

// Verbatim returns a writer that changes no cell. It is only for rows that choir itself reads
// again, in which an apostrophe would change the value.
func Verbatim(w io.Writer) *Writer {
	out := New(w)
	out.verbatim = true
	return out
}

// Write writes one row. It neither changes nor retains the slice.
func (w *Writer) Write(row []string) error {
	if w.joinPlain(row) {
		_, err := w.buffer.Write(w.line)
		return err
	}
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

// joinPlain puts a row into w.line, and reports whether its cells can stay as they are. Searching
// the whole line for special characters is several times faster than searching each cell.
func (w *Writer) joinPlain(row []string) bool {
	if len(row) < 2 || w.csv.Comma >= utf8.RuneSelf {
		return false
	}
	line, separator := w.line[:0], byte(w.csv.Comma)
	for _, cell := range row {
		// All characters that matter at the start of a cell lie outside these ranges.
		ordinary := cell == "" || cell[0] >= '0' && cell[0] <= '9' ||
			cell[0]|0x20 >= 'a' && cell[0]|0x20 <= 'z'
		if !ordinary && hasSpecialStart(cell) {
			return false
		}
		line = append(append(line, cell...), separator)
	}
	w.line = line
	plain := bytes.Count(line, []byte{separator}) == len(row) && bytes.IndexByte(line, '"') < 0 &&
		bytes.IndexByte(line, '\n') < 0 && bytes.IndexByte(line, '\r') < 0
	line[len(line)-1] = '\n'
	return plain
}

// hasSpecialStart reports whether a cell needs an apostrophe or quotes because of how it begins.
func hasSpecialStart(cell string) bool {
	first, _ := utf8.DecodeRuneInString(cell)
	return unicode.IsSpace(first) || cell == `\.` || isFormula(cell)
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
