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
		parts = append(parts, "only the model knows "+quoted(c.Model))
	}
	if c.Schema != nil {
		parts = append(parts, "only the schema lists "+quoted(c.Schema))
	}
	cure := "the model takes such values for unknown ones"
	if c.Model != nil {
		cure = "list the model's categories in the schema, and spell them so in the rows"
	}
	return strings.Join(parts, ", and ") + "; " + cure
}

func quoted(names []string) string {
	const most = 8
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", quoted(names[:most]), len(names)-most)
	}
	return fmt.Sprintf("%.40q", names)
}
