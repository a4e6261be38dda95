package rowsfile

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// Widen returns a copy of the table's current schema (`held`), extended with the categories and
// ranges of a draft schema. The draft is inferred from a single file, so it may lack some of the
// table's values, or give a column a different kind. Widen therefore never removes values, and
// leaves a column unchanged if its kind differs in the draft.
func Widen(held, draft *schemas.Schema) *schemas.Schema {
	wide := *held
	wide.Columns = slices.Clone(held.Columns)
	for i := range wide.Columns {
		c := &wide.Columns[i]
		k := slices.IndexFunc(draft.Columns, func(d schemas.Column) bool { return d.Name == c.Name })
		if k >= 0 && draft.Columns[k].Kind == c.Kind && !draft.Columns[k].Hashed {
			if next := widened(*c, &draft.Columns[k]); next.Covers(c) {
				*c = next
			}
		}
	}
	// A history column lists the ids that another column had in earlier rows. Extend its range so
	// that it accepts every id of that column.
	for i := range wide.Columns {
		for _, of := range wide.Columns {
			if c := &wide.Columns[i]; c.Kind == schemas.Sequence && c.Of == of.Name {
				c.Max = max(c.Max, of.Max)
			}
		}
	}
	// The extended schema is invalid, for example because it has too many categories. Keep the
	// current schema; the import then reports the rows that do not fit it.
	if wide.Validate() != nil {
		return held
	}
	return &wide
}

// WithAliases returns a copy of the table's current schema (`held`), with the column aliases of the
// `other` schema added.
func WithAliases(held, other *schemas.Schema) (*schemas.Schema, error) {
	both := *held
	both.Columns = slices.Clone(held.Columns)
	for i := range both.Columns {
		c := &both.Columns[i]
		k := slices.IndexFunc(other.Columns, func(d schemas.Column) bool { return d.Name == c.Name })
		if k >= 0 {
			added := slices.DeleteFunc(slices.Clone(other.Columns[k].Aliases),
				func(alias string) bool { return slices.Contains(c.Aliases, alias) })
			c.Aliases = append(slices.Clip(c.Aliases), added...)
		}
	}
	return &both, both.Validate()
}

func widened(c schemas.Column, draft *schemas.Column) schemas.Column {
	switch listed := len(c.Categories) > 0; {
	case listed != (len(draft.Categories) > 0):
	case listed:
		known := slices.Sorted(slices.Values(c.Categories))
		c.Categories = slices.Clone(c.Categories)
		for _, word := range draft.Categories {
			if _, has := slices.BinarySearch(known, word); !has {
				c.Categories = append(c.Categories, word)
			}
		}
		if c.Kind == schemas.ID {
			c.Max = float64(len(c.Categories))
		}
	case c.Kind == schemas.Numeric || c.Kind == schemas.ID:
		c.Max = max(c.Max, draft.Max)
		if !c.LongTail || draft.Min >= 0 {
			c.Min = min(c.Min, draft.Min)
		}
	}
	return c
}

// KeepAliases returns a copy of `schema` that keeps the user's edits to the table's current schema
// (`held`). The user may have added column aliases, ignored columns, or closed an open category. A
// nightly import that still passes the original schema file would otherwise undo these edits.
//
// KeepAliases does not copy columns or their values from `held`, because the node's store already
// preserves them.
func KeepAliases(held, schema *schemas.Schema) *schemas.Schema {
	kept := *schema
	kept.Columns = slices.Clone(schema.Columns)
	named := map[string]bool{} // all column names, aliases and ignored names in the new schema
	for _, name := range schema.Ignore {
		named[name] = true
	}
	for _, c := range schema.Columns {
		for _, name := range append([]string{c.Name}, c.Aliases...) {
			named[name] = true
		}
	}
	for i := range kept.Columns {
		c := &kept.Columns[i]
		k := slices.IndexFunc(held.Columns, func(old schemas.Column) bool { return old.Name == c.Name })
		if k < 0 {
			continue
		}
		c.Open = c.Open && held.Columns[k].Open
		for _, alias := range held.Columns[k].Aliases {
			if !named[alias] {
				c.Aliases = append(slices.Clip(c.Aliases), alias)
			}
		}
	}
	for _, name := range held.Ignore {
		if !named[name] {
			kept.Ignore = append(slices.Clip(kept.Ignore), name)
		}
	}
	return &kept
}
