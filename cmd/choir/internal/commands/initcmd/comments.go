package initcmd

import (
	"fmt"
	"os"
	"regexp"
	"strconv"

	"choir.example/internal/data/schemas"
)

// warningComment matches a column of a draft whose comment has a warning.
var warningComment = regexp.MustCompile(`(?m)^ *- \{name: "?(.+?)"?, .*# .*warning: ([^\r\n]*)`)

// draftWarnings returns the first warning in the drafts' comments about each merged column, such as
// one about label leakage. The organiser has not seen what the parties' commands printed.
func (c *Command) draftWarnings(merged *schemas.Schema) (warnings []string) {
	seen := map[string]bool{}
	for _, path := range c.Drafts {
		text, _ := os.ReadFile(path) // readDrafts has reported any error
		for _, m := range warningComment.FindAllStringSubmatch(string(text), -1) {
			if column := m[1]; !seen[column] && schemas.ColumnIndex(merged, column) >= 0 {
				seen[column] = true
				warnings = append(warnings, fmt.Sprintf("%s: column %s: %s", path, column, m[2]))
			}
		}
	}
	return warnings
}

// rowsComment matches the number of rows in a draft's first line.
var rowsComment = regexp.MustCompile(`# drafted from .*, (\d+) rows;`)

// sizeWarnings names the parties that are too small for secure aggregation to work well.
func (c *Command) sizeWarnings() (warnings []string) {
	const minRows, maxRatio = 200, 10
	rows, largest := map[string]int{}, ""
	for _, path := range c.Drafts {
		text, _ := os.ReadFile(path) // readDrafts has reported any error
		if m := rowsComment.FindSubmatch(text); m != nil {
			rows[path], _ = strconv.Atoi(string(m[1]))
		}
		if rows[path] > rows[largest] {
			largest = path
		}
	}
	for _, path := range c.Drafts {
		n, known := rows[path]
		if known && n < minRows {
			warnings = append(warnings, fmt.Sprintf("%s was drafted from only %d rows; a party without "+
				"validation rows can block the releases of a masked job", path, n))
		}
		if known && n < rows[largest]/maxRatio {
			warnings = append(warnings, fmt.Sprintf("%s was drafted from %d rows, but %s from %d; masks "+
				"hide little of a party that dominates the sum", largest, rows[largest], path, n))
		}
	}
	return warnings
}
