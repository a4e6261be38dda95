package initcmd

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
)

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
