package ingest

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/node/store/internal/table"
)

// checkGroupOwners adds a warning if a group of the source has rows of several owners. If columns
// inherit, the reader has already treated such rows as bad.
func checkGroupOwners(
	owners *table.GroupOwners, schema *schemas.Schema, src *Source, read *validate.Skipped,
) error {
	mixed, lines, err := owners.Mixed()
	if err != nil || mixed == 0 {
		return err
	}
	text := fmt.Sprintf("%s: %s have the same %s but different customers (%s in total); correct "+
		"these rows, or choose a group column that identifies one order", src.Name,
		twoLines(src.CSV.Place, lines), schema.Columns[schemas.GroupIndex(schema)].Name,
		format.Count(mixed, "such group"))
	read.Warnings = append(read.Warnings, text)
	return nil
}
