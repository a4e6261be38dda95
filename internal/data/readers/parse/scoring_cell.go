package parse

import (
	"encoding/json"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// CellText returns a column's text in the current valid row, as a Filter compares it. It returns ""
// if the row lacks the column.
func (sc *Scoring) CellText(s *schemas.Schema, column string) string {
	names := schemas.NamesOf(s, column)
	if sc.JSON {
		var object map[string]any
		_ = json.Unmarshal([]byte(sc.Cells[0]), &object) // a valid row is an object
		return memberText(object, names)
	}
	for i, name := range sc.Header[:min(len(sc.Header), len(sc.Cells))] {
		if name = fieldText(name); slices.Contains(names, name) || strings.EqualFold(name, column) {
			return fieldText(sc.Cells[i])
		}
	}
	return ""
}
