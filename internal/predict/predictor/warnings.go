package predictor

import (
	"fmt"
	"strings"
)

// NoHistory is the warning for inputs to a model file that include none of its history features.
const NoHistory = "history: a model file has no earlier rows, and no history features were " +
	"given; predicted without them; pass them as inputs, or predict with a node"

// Warnings collects warnings about input values that are not in the model's schema. For each column
// it keeps the first warning and a count. It also collects notes about the request as a whole.
type Warnings struct {
	columns []columnWarning
	notes   []string
}

type columnWarning struct {
	name, first string
	values      int
}

// Add records a warning about an unknown value in the given column and row. Rows are counted from
// 0. `why` explains why the value is unknown, and `taken` describes what the model used instead.
func (u *Warnings) Add(column string, row int, why, taken string) {
	// Callers add all warnings for one column before they move on to the next. If this column
	// already has an entry, it must therefore be the last one.
	if n := len(u.columns); n > 0 && u.columns[n-1].name == column {
		u.columns[n-1].values++
		return
	}
	u.columns = append(u.columns,
		columnWarning{column, fmt.Sprintf("row %d: input %s: %s; %s", row+1, column, why, taken), 1})
}

// AddCounts adds each column's number of unknown values to byColumn.
func (u *Warnings) AddCounts(byColumn map[string]int) {
	for _, c := range u.columns {
		byColumn[c.name] += c.values
	}
}

// AddNote adds a warning that does not refer to a column.
func (u *Warnings) AddNote(line string) { u.notes = append(u.notes, line) }

// maxWarnings is the maximum number of columns listed in the warnings of one response.
const maxWarnings = 16

// Empty reports whether there are no warnings about columns.
func (u *Warnings) Empty() bool { return len(u.columns) == 0 }

// String returns the warnings, one per line. It returns "" if there are none.
func (u *Warnings) String() string { return strings.Join(u.Lines(), "\n") }

// Lines returns a warning for each column, and then the notes.
func (u *Warnings) Lines() []string {
	var lines []string
	for i, c := range u.columns {
		if i == maxWarnings {
			lines = append(lines, fmt.Sprintf("%d more inputs have unknown values", len(u.columns)-i))
			break
		}
		if c.values > 1 {
			c.first += fmt.Sprintf(" (%d rows affected)", c.values)
		}
		lines = append(lines, c.first)
	}
	return append(lines, u.notes...)
}
