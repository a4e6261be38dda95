package rowsfile

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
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

// explainOwner prints a note about the owner column of an inferred schema (d). It also adds the
// note to that column's comment in the schema.
func explainOwner(t *cli.Terminal, d *infer.Draft, flag string) {
	owners := ownerNames(d.Schema)
	if owners == nil {
		if flag != infer.None && !d.Schema.NoCustomers {
			fmt.Fprintln(t.Err, "note: the schema has no owner column, so a customer's rows cannot be "+
				"erased; if a column identifies customers, select it with --owner COLUMN")
		}
		suggestNoCustomers(t, d.Schema)
		return
	}
	const note = "choir data show and choir data erase use this column to find a customer's rows"
	owner, choice := owners[0], ""
	if flag == "" && !d.Schema.Gathers() {
		choice = "; choose another with --owner COLUMN, or none with --owner none"
	} else if flag == "" {
		choice = "; it also defines each customer's history; choose another with --owner COLUMN"
	}
	fmt.Fprintf(t.Err, "note: the owner column is %s: %s%s\n", owner, note, choice)
	d.Notes[owner] = strings.TrimSuffix(note+"; "+d.Notes[owner], "; ")
}
