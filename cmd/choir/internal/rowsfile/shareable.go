package rowsfile

import (
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
)

// markShareable lets nodes propose new values for a draft's lists of categories and items, and says
// so. Without an owner column, a frequent value may belong to one customer, so nothing is marked.
func markShareable(t *cli.Terminal, s *schemas.Schema) {
	if ownerNames(s) == nil {
		return
	}
	var marked []string
	for i := range s.Columns {
		c := &s.Columns[i]
		classes := c.Name == s.Label && c.Kind == schemas.Category
		if len(c.Categories) > 0 && c.Part == "" && c.Feature() && !classes {
			c.Shareable, marked = true, append(marked, c.Name)
		}
	}
	if marked != nil {
		fmt.Fprintf(t.Err, "note: shareable columns: %s. In a job without masks or differential "+
			"privacy, a new value that ten customers share is sent to the coordinators and logged "+
			"permanently; to prevent this, remove shareable from the column\n", firstNames(marked))
	}
}
