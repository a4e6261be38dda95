package tableoffers

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// Regrow extends a restored table to the schema that its owner had set before the restore. It
// returns what it has added, and what it leaves to the owner.
func Regrow(tables *store.Tables, replaced *schemas.Schema) (kept, lacks []string) {
	table, err := tables.Find(replaced.Name)
	if err != nil {
		return nil, []string{err.Error()}
	}
	own := table.DeclaredSchema()
	if own.Digest() == replaced.Digest() {
		return nil, nil
	}
	next, err := extend(own, replaced, replaced, true)
	if err == nil {
		kept = describe(own, next)
	}
	if kept != nil {
		_, err = tables.SetSchema(replaced.Name, next)
	}
	if err != nil {
		return nil, []string{err.Error()}
	}
	// The owner may have turned these off deliberately, or they change how stored rows are read.
	for key, lost := range map[string]bool{
		"logPredictions": replaced.LogPredictions && !next.LogPredictions,
		"noCustomers":    replaced.NoCustomers && !next.NoCustomers,
		"replaceGroups":  replaced.ReplaceGroups && !next.ReplaceGroups,
		"foldWidth":      replaced.FoldWidth && !next.FoldWidth,
		"splitBy":        replaced.SplitBy != "" && replaced.SplitBy != next.SplitBy,
	} {
		if lost {
			lacks = append(lacks, "it lacks the setting "+key)
		}
	}
	slices.Sort(lacks)
	return kept, lacks
}
