package schemas

import (
	"cmp"
	"slices"
)

// Join merges s with a table's current schema (`held`). This lets a user keep using the original
// schema file after imports have extended the table's schema. It returns two schemas:
//
//   - `joined` is s plus the categories, ranges, key columns, other columns, and `Baskets`,
//     `TestSplit`, `SplitBy` and `History` settings that the table has gained.
//   - `older` is the table's schema, but with the `Open` and `LongTail` settings of s. Changing
//     these two settings is safe, because stored values do not depend on them.
//
// If s is compatible with the table, `joined` is a backward-compatible extension of `older` (see
// Covers).
func (s *Schema) Join(held *Schema) (joined, older *Schema) {
	out, was := *s, *held
	out.Columns, was.Columns = nil, slices.Clone(held.Columns)
	out.Baskets, out.TestSplit = s.Baskets || held.Baskets, s.TestSplit || held.TestSplit
	out.History, out.SplitBy = cmp.Or(s.History, held.History), cmp.Or(s.SplitBy, held.SplitBy)
	out.FoldIDs = held.FoldIDs
	places, renames := s.columnsByName(), s.mayRename(held)
	for i := range was.Columns {
		old := &was.Columns[i]
		if k, has := places[old.Name]; has {
			out.Columns = append(out.Columns, s.join(s.Columns[k], old))
		} else if !renames {
			out.Columns = append(out.Columns, *old)
		}
	}
	for _, c := range s.Columns {
		if held.column(c.Name) < 0 {
			out.Columns = append(out.Columns, c)
		}
	}
	for i := range out.Columns {
		if c := &out.Columns[i]; c.gathered() && out.column(c.Of) >= 0 {
			c.Max = max(c.Max, out.Columns[out.column(c.Of)].Max)
		}
	}
	out.Ignore = slices.DeleteFunc(slices.Clone(s.Ignore), func(name string) bool {
		i := out.field(name)
		return i >= 0 && (out.Columns[i].Kind != Key || out.Columns[i].Name != name)
	})
	return &out, &was
}

// mayRename reports whether s may have renamed a column of a table's current schema (`held`). It
// suspects a rename if each schema has a column that the other neither lists nor ignores. Merging
// such schemas could split one column's data between the old name and the new name.
func (s *Schema) mayRename(held *Schema) bool {
	beyond := func(s, other *Schema) bool {
		return slices.ContainsFunc(s.Columns, func(c Column) bool {
			return c.Of == "" && other.column(c.Name) < 0 && !slices.Contains(other.Ignore, c.Name)
		})
	}
	return beyond(s, held) && beyond(held, s)
}

// join merges column c of schema s with `old`, the table's existing column of the same name. The
// result is a copy of c that also has the categories, range and `Key` setting of the existing
// column. join also modifies the existing column: its `Open` and `LongTail` settings become those
// of c.
func (s *Schema) join(c Column, old *Column) Column {
	if c.Kind != old.Kind || c.Hashed != old.Hashed || c.named() != old.named() {
		return c
	}
	c.Key, c.Entity = c.Key || old.Key, c.Entity || old.Entity
	c.Keep = c.Keep || KeepsID(old)
	switch {
	case c.Hashed || c.Part != "":
	case len(c.Categories) > 0:
		c.Categories = append(slices.Clip(old.Categories), s.wordsBeyond(&c, old)...)
		if c.Kind == ID {
			c.Max = float64(len(c.Categories))
		}
	default:
		c.Min, c.Max = min(c.Min, old.Min), max(c.Max, old.Max)
	}
	c.LongTail = c.LongTail && c.Min >= 0
	old.Open, old.LongTail, old.Remarks = c.Open, c.LongTail, old.Remarks || c.Remarks
	return c
}

// wordsBeyond returns the categories of column c that the table's existing column (`old`) lacks. If
// the schema's `Grow` setting is on, differences in case and whitespace are ignored. The exception
// is a column c that lists both the existing spelling and a new one; the new spelling is then
// returned.
func (s *Schema) wordsBeyond(c, old *Column) []string {
	known, listed, folded := old.words(), c.words(), map[string]bool{}
	for word := range known {
		if _, has := listed[word]; !has && s.Grow && Folds(s, c) {
			folded[FoldedIn(s, word)] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(c.Categories), func(word string) bool {
		_, has := known[Composed(word)]
		return has || len(folded) > 0 && folded[FoldedIn(s, word)]
	})
}
