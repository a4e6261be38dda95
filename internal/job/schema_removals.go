package job

import (
	"cmp"
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
)

// maxListedRemovals is the maximum number of removals that SchemaRemovals lists.
const maxListedRemovals = 3

// SchemaRemovals describes the columns, values and ranges that the old schema has and the new
// schema lacks. It returns "" if there are none. Either schema may be nil.
func SchemaRemovals(was, now *schemas.Schema) string {
	if was == nil || now == nil {
		return ""
	}
	kept := map[string]schemas.Column{}
	for _, c := range now.Columns {
		kept[c.Name] = c
	}
	var lost []string
	none := &schemas.History{}
	if by := missingIn(cmp.Or(now.History, none).By, cmp.Or(was.History, none).By); by != "" {
		lost = append(lost, "the history of "+by)
	}
	for _, old := range schemas.WithoutHistoryColumns(was).Columns {
		c, ok := kept[old.Name]
		switch values := missingIn(c.Categories, old.Categories); {
		case !ok:
			lost = append(lost, "column "+old.Name)
		// Changing a column's kind is deliberate, so do not report the categories or range that the
		// column loses.
		case c.Kind != old.Kind:
		case values != "":
			lost = append(lost, fmt.Sprintf("values of %s (%s)", old.Name, values))
		case c.Min > old.Min || c.Max < old.Max:
			lost = append(lost, fmt.Sprintf("part of the range of %s (%v to %v)", old.Name, old.Min,
				old.Max))
		}
	}
	if more := len(lost) - maxListedRemovals; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(lost[:maxListedRemovals], ", "), more)
	}
	return strings.Join(lost, ", ")
}
