package job

import (
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
)

// maxListedRemovals is how many losses of a schema are named.
const maxListedRemovals = 3

// SchemaRemovals words the columns, values and ranges that a schema has and its successor lacks. It
// is empty if there are none. Either may be nil.
func SchemaRemovals(was, now *schemas.Schema) string {
	if was == nil || now == nil {
		return ""
	}
	kept := map[string]schemas.Column{}
	for _, c := range now.Columns {
		kept[c.Name] = c
	}
	var lost []string
	for _, old := range was.Columns {
		c, ok := kept[old.Name]
		switch values := missingIn(c.Categories, old.Categories); {
		case !ok:
			lost = append(lost, "column "+old.Name)
		case c.Kind != old.Kind: // it is read in another way, which no older file does by mistake
		case values != "":
			lost = append(lost, fmt.Sprintf("values of %s (%s)", old.Name, values))
		case c.Min > old.Min || c.Max < old.Max:
			lost = append(lost, fmt.Sprintf("a part of the range of %s (%v to %v)", old.Name, old.Min,
				old.Max))
		}
	}
	if more := len(lost) - maxListedRemovals; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(lost[:maxListedRemovals], ", "), more)
	}
	return strings.Join(lost, ", ")
}
