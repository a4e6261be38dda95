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
	if err != nil {
		next, lacks = own, []string{err.Error()}
	}
	kept = describe(own, next)
	next = new(*next)
	next.Columns = slices.Clone(next.Columns)
	for i, c := range next.Columns {
		at := schemas.ColumnIndex(replaced, c.Name)
		if at < 0 {
			lacks = append(lacks, "it also stores the column "+c.Name)
		}
		// A proposed value cannot be taken back, so this setting does not wait for the owner.
		if c.Shareable && (at < 0 || !replaced.Columns[at].Shareable) {
			next.Columns[i].Shareable = false
			kept = append(kept, "column "+c.Name+" is not shareable")
		}
	}
	if kept != nil {
		if _, err := tables.SetSchema(replaced.Name, next); err != nil {
			return nil, []string{err.Error()}
		}
	}
	return kept, append(lacks, differingSettings(replaced, next)...)
}

// differingSettings names the settings on which only the owner can decide: either value may be
// deliberate, or a change affects stored rows.
func differingSettings(replaced, restored *schemas.Schema) (lines []string) {
	note := func(key string, was, is bool) {
		if was && !is {
			lines = append(lines, "it lacks the setting "+key)
		} else if is && !was {
			lines = append(lines, "it turns on "+key)
		}
	}
	note("foldWidth", replaced.FoldWidth, restored.FoldWidth)
	note("foldIds", replaced.FoldIDs, restored.FoldIDs)
	note("logPredictions", replaced.LogPredictions, restored.LogPredictions)
	note("noCustomers", replaced.NoCustomers, restored.NoCustomers)
	if replaced.SplitBy != restored.SplitBy {
		lines = append(lines, "it has another splitBy")
	}
	return lines
}
