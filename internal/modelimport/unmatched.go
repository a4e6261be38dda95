package modelimport

import (
	"fmt"
	"strings"
)

// UnmatchedCategories are those of a column that only one side has.
type UnmatchedCategories struct {
	Column        string
	Model, Schema []string
}

// String names them, with the cure.
func (c UnmatchedCategories) String() string {
	var parts []string
	if c.Model != nil {
		parts = append(parts, "only the model knows "+quoteList(c.Model))
	}
	if c.Schema != nil {
		parts = append(parts, "only the schema lists "+quoteList(c.Schema))
	}
	hint := "the model takes such values for unknown ones"
	if c.Model != nil {
		hint = "list the model's categories in the schema, and spell them so in the rows"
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
