package ingest

import (
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/table"
)

// checkGroupOwners rejects a source in which many groups have rows of several owners, because its
// order numbers are probably reused. A few shared orders only add a warning: each row keeps its own
// customer. If columns inherit, the reader has already treated such rows as bad.
func checkGroupOwners(
	owners *table.GroupOwners, schema *schemas.Schema, src *Source, read *validate.Skipped,
) error {
	mixed, groups, lines, err := owners.Mixed()
	if err != nil || mixed == 0 || src.CSV.AsIs {
		return err
	}
	text := fmt.Sprintf("%s: %s have the same %s but different customers (%s in total); correct "+
		"these rows, or choose a group column that identifies one order", src.Name,
		twoLines(src.CSV.Place, lines), schema.Columns[schemas.GroupIndex(schema)].Name,
		format.Count(mixed, "such group"))
	if mixed >= 5 && 10*mixed > groups {
		return usererr.WithKind(errors.New(text), validate.ErrRejected)
	}
	read.Warnings = append(read.Warnings, text)
	return nil
}
