package answering

import (
	"fmt"
	"strings"
)

// Warnings collects values that the model's schema does not know. For each column it keeps the
// first one and their number.
type Warnings struct {
	columns []columnWarning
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

// maxWarnings is the maximum number of columns in a reply's warnings.
const maxWarnings = 16

// Empty reports whether there are no warnings.
func (u *Warnings) Empty() bool { return len(u.columns) == 0 }

// String returns the warnings as lines, empty if there are none.
func (u *Warnings) String() string { return strings.Join(u.Lines(), "\n") }

// Lines returns a warning for each column.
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
	return lines
}
