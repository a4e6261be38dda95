package schemas

import "slices"

// Join merges s with the argument, which is a table's current schema. This lets a user keep using
// the original schema file after the table has grown.
//
// The first result is s plus the categories, ranges, keys and columns that the table has gained.
// The second is the table's schema with the Open and LongTail settings of s. These two settings can
// be changed safely, because stored values do not depend on them. If the schemas are compatible,
// the first result is a backward-compatible extension of the second (see Covers).
func (s *Schema) Join(held *Schema) (joined, older *Schema) {
	out, was := *s, *held
	out.Columns, was.Columns = nil, slices.Clone(held.Columns)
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

// mayRename reports whether s may have renamed a column of the argument, which is a table's current
// schema. A rename is suspected if each schema has a column that the other neither lists nor
// ignores. Merging the schemas could then split one column's data between the old name and the new
// name.
func (s *Schema) mayRename(held *Schema) bool {
	beyond := func(s, other *Schema) bool {
		return slices.ContainsFunc(s.Columns, func(c Column) bool {
			return c.Of == "" && other.column(c.Name) < 0 && !slices.Contains(other.Ignore, c.Name)
		})
	}
	return beyond(s, held) && beyond(held, s)
}

// join returns column c of s, extended by the categories, range and key setting of the table's
// column of the same name. It also copies the Open and LongTail settings to the table's column,
// which is the second argument.
func (s *Schema) join(c Column, old *Column) Column {
	if c.Kind != old.Kind || c.Hashed != old.Hashed || c.named() != old.named() {
		return c
	}
	c.Key = c.Key || old.Key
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
	old.Open, old.LongTail = c.Open, c.LongTail
	return c
}

// wordsBeyond returns the categories of c that are not in the table's column (old). In a growing
// table, a category does not count as new if it differs from an existing one only in case or
// whitespace, unless c lists both spellings.
func (s *Schema) wordsBeyond(c, old *Column) []string {
	known, listed, folded := old.words(), c.words(), map[string]bool{}
	for word := range known {
		if _, has := listed[word]; !has && s.Grow && Folds(s, c) {
			folded[Folded(word)] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(c.Categories), func(word string) bool {
		_, has := known[Composed(word)]
		return has || len(folded) > 0 && folded[Folded(word)]
	})
}
