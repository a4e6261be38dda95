package parse

import (
	"cmp"
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// ErrorCells counts the cells of a column that hold a spreadsheet's error value, such as #DIV/0!.
type ErrorCells struct {
	all      cellCount
	failures cellCount // see schemas.IsFailure
}

type cellCount struct {
	count int
	first string
}

func (c *cellCount) merge(other cellCount) {
	c.count += other.count
	c.first = cmp.Or(c.first, other.first)
}

// Add counts one cell.
func (e *ErrorCells) Add(text string) {
	one := cellCount{1, strings.Clone(text)}
	e.all.merge(one)
	if schemas.IsFailure(text) {
		e.failures.merge(one)
	}
}

// Merge adds the cells of another file.
func (e *ErrorCells) Merge(other ErrorCells) {
	e.all.merge(other.all)
	e.failures.merge(other.failures)
}

// Failures returns the number of cells other than #N/A.
func (e *ErrorCells) Failures() int { return e.failures.count }

// Notes returns the note that reports how many cells column c reads as missing, or nil if none.
func (e *ErrorCells) Notes(c *schemas.Column) []string {
	missing := e.all
	if c.Filled { // #N/A is false
		missing = e.failures
	}
	if missing.count == 0 || c.Cancelled {
		return nil
	}
	return []string{fmt.Sprintf("column %s: read %s such as %s as missing", c.Name,
		format.Count(missing.count, "error cell"), missing.first)}
}
