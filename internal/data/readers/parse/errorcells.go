package parse

import (
	"cmp"
	"fmt"
	"strings"

	"choir.example/internal/present/format"
)

// ErrorCells counts the cells of a column that hold a spreadsheet's error value, such as #DIV/0!.
type ErrorCells struct {
	count int
	first string
}

// Add counts one cell.
func (e *ErrorCells) Add(text string) { e.Merge(ErrorCells{1, strings.Clone(text)}) }

// Merge adds the cells of another file.
func (e *ErrorCells) Merge(other ErrorCells) {
	e.count += other.count
	e.first = cmp.Or(e.first, other.first)
}

// Notes returns the note that reports the count, or nil if it is 0.
func (e *ErrorCells) Notes(column string) []string {
	if e.count == 0 {
		return nil
	}
	return []string{fmt.Sprintf("column %s: read %s such as %s as missing", column,
		format.Count(e.count, "error cell"), e.first)}
}
