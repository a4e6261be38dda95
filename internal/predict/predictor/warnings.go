package predictor

import (
	"fmt"
	"strings"
)

// Warnings collects values that the model's schema does not know. For each column it keeps the
// first one and their number. It also takes notes about a request as a whole.
type Warnings struct {
	columns []columnWarning
	notes   []string
}

type columnWarning struct {
	name, first string
	values      int
}

// Add notes a value in a row, from 0: why it is unknown, and what was taken instead.
func (u *Warnings) Add(column string, row int, why, taken string) {
	if n := len(u.columns); n > 0 && u.columns[n-1].name == column { // calls are in order of columns
		u.columns[n-1].values++
		return
	}
	u.columns = append(u.columns,
		columnWarning{column, fmt.Sprintf("row %d: input %s: %s; %s", row+1, column, why, taken), 1})
}

// AddCounts adds the number of unknown values of each column.
func (u *Warnings) AddCounts(byColumn map[string]int) {
	for _, c := range u.columns {
		byColumn[c.name] += c.values
	}
}

// AddNote adds a warning that is about no column.
func (u *Warnings) AddNote(line string) { u.notes = append(u.notes, line) }

// maxWarnings is the maximum number of columns in a reply's warnings.
const maxWarnings = 16

// Empty reports whether there are no warnings about columns.
func (u *Warnings) Empty() bool { return len(u.columns) == 0 }

// String returns the warnings as lines, empty if there are none.
func (u *Warnings) String() string { return strings.Join(u.Lines(), "\n") }

// Lines returns a warning for each column, and then the notes.
func (u *Warnings) Lines() []string {
	var lines []string
	for i, c := range u.columns {
		if i == maxWarnings {
			lines = append(lines, fmt.Sprintf("%d more inputs have such values", len(u.columns)-i))
			break
		}
		if c.values > 1 {
			c.first += fmt.Sprintf(" (%d such rows)", c.values)
		}
		lines = append(lines, c.first)
	}
	return append(lines, u.notes...)
}
