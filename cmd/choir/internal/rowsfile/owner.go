package rowsfile

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// ownerNames returns the names of a schema's owner columns.
func ownerNames(s *schemas.Schema) (names []string) {
	for _, c := range s.Columns {
		if c.Owner {
			names = append(names, c.Name)
		}
	}
	return names
}

// checkOwner returns an error if --owner contradicts the user's schema.
func (from SchemaSource) checkOwner(s *schemas.Schema) error {
	owners := ownerNames(s)
	agrees := from.Owner == infer.None && owners == nil || slices.Contains(owners, from.Owner)
	if from.Owner == "" || agrees {
		return nil
	}
	has := "the schema has no owner column"
	if owners != nil {
		has = "the schema's owner column is " + strings.Join(owners, " and ")
	}
	return usererr.Usage(fmt.Sprintf("--owner is %s, but %s", from.Owner, has),
		"omit --owner or --schema; in a schema, owner: true marks the owner column")
}
