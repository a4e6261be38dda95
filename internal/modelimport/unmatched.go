package modelimport

import (
	"fmt"
	"strings"
)

// UnmatchedCategories lists the categories of a column that appear only in the model or only in the
// schema.
type UnmatchedCategories struct {
	Column        string
	Model, Schema []string
}

// String returns a warning that lists the unmatched categories. The warning ends by saying how the
// model treats them or how to fix the schema.
func (c UnmatchedCategories) String() string {
	var parts []string
	if c.Model != nil {
		parts = append(parts, "only the model has "+quoteList(c.Model))
	}
	if c.Schema != nil {
		parts = append(parts, "only the schema lists "+quoteList(c.Schema))
	}
	hint := "the model treats these values as unknown categories"
	if c.Model != nil {
		hint = "list the model's categories in the schema, and use the same spelling in the rows"
	}
	return strings.Join(parts, ", and ") + "; " + hint
}

func quoteList(names []string) string {
	const maxListed = 8
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", quoteList(names[:maxListed]), len(names)-maxListed)
	}
	return fmt.Sprintf("%.40q", names)
}
