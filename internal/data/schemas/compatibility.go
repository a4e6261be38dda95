package schemas

import (
	"reflect"
	"slices"
)

// A schema can grow by gaining categories, ids, wider ranges, optional columns, keys and owner
// columns. Rows of the older schema stay valid in the grown schema as long as the old categories
// keep their indices. They have no values for the new columns. In the other direction, Terms
// converts rows to an older schema.

// Covers reports whether s is a backward-compatible extension of older: it accepts all values that
// older accepts, may have additional optional, key and owner columns, and is otherwise equal.
// Ignore, Grow, aliases and time zones are not compared.
func (s *Schema) Covers(older *Schema) bool {
	if s.Name != older.Name || s.Unit != older.Unit || s.Label != older.Label ||
		!slices.Equal(s.Image, older.Image) {
		return false
	}
	places := older.columnsByName()
	shared, last := 0, -1
	for i := range s.Columns {
		c := &s.Columns[i]
		k, has := places[c.Name]
		switch {
		case !has && (c.isIdentifier() || !c.Required && s.Image == nil):
			continue
		case !has || !c.Covers(&older.Columns[k]):
			return false
		case c.isIdentifier(): // key and owner columns may be in any position
		case k < last:
			return false
		default:
			last = k
		}
		shared++
	}
	return shared == len(older.Columns)
}

// columnsByName maps each column name to its index.
func (s *Schema) columnsByName() map[string]int {
	places := make(map[string]int, len(s.Columns))
	for i := range s.Columns {
		places[s.Columns[i].Name] = i
	}
	return places
}

// Covers reports whether c is a backward-compatible extension of the older column. The order of the
// categories does not matter.
func (c *Column) Covers(older *Column) bool {
	grown := *older
	grown.Key = older.Key || c.Key
	if c.Owner {
		grown.Required = c.Required // Schema.After adjusts Required for owner columns
	}
	switch {
	case c.KeepsText() && older.Kind == Text: // any text features can be computed from stored text
		return c.Required == older.Required
	case c.Hashed || c.Part != "": // such columns must not change; hashes depend on the range
	case len(older.Categories) > 0:
		words := c.words()
		for _, word := range older.Categories {
			if _, has := words[Composed(word)]; !has {
				return false
			}
		}
		grown.Categories, grown.Max = c.Categories, c.Max
	case c.Min <= older.Min && c.Max >= older.Max:
		grown.Min, grown.Max = c.Min, c.Max
		grown.LongTail = older.LongTail && c.Min >= 0 // LongTail requires Min ≥ 0
	}
	return slices.Equal(c.Categories, grown.Categories) &&
		reflect.DeepEqual(essence(*c), essence(grown))
}

// same reports whether two columns are equal, ignoring Key, Aliases and Zone.
func (c *Column) same(other *Column) bool {
	a, b := essence(*c), essence(*other)
	a.Key = b.Key
	return slices.Equal(c.Categories, other.Categories) && reflect.DeepEqual(a, b)
}

// essence returns the column without its categories and without the settings that only affect how
// files are read.
func essence(c Column) Column {
	c.Categories, c.Aliases, c.Zone = nil, nil, ""
	return c
}

// words maps each category or listed id to the number that encodes it in a row.
func (c *Column) words() map[string]float64 {
	values := make(map[string]float64, len(c.Categories))
	for i, word := range c.Categories {
		values[Composed(word)] = c.firstWord() + float64(i)
	}
	return values
}

// firstWord returns the number that encodes the first category (0) or listed id (1).
func (c *Column) firstWord() float64 {
	if c.Kind == ID {
		return 1
	}
	return 0
}

// After returns a copy of s that is reordered so that the columns and categories of the older
// schema keep their positions. s must cover the older schema (see Covers). New categories, key
// columns and owner columns are appended. Any other new column stays after the column that precedes
// it in s. An owner column is required only if the older schema requires it.
func (s *Schema) After(older *Schema) *Schema {
	grown := *s
	grown.Columns = nil
	for i := range older.Columns {
		before, k := &older.Columns[i], i
		if s.Columns[k].Name != before.Name {
			k = s.column(before.Name)
		}
		c, known := s.Columns[k], before.words()
		added := slices.DeleteFunc(slices.Clone(c.Categories), func(word string) bool {
			_, has := known[Composed(word)]
			return has
		})
		c.Categories = append(slices.Clip(before.Categories), added...)
		c.Required = c.Required && before.Required
		// existing rows may hold n-grams hashed with the old settings
		if c.KeepsText() && before.Buckets > 0 {
			c.Length, c.Buckets, c.Words = before.Length, before.Buckets, before.Words
			c.Characters, c.Seed = before.Characters, before.Seed
		}
		grown.Columns = append(grown.Columns, c)
	}
	next := 0 // position after the last column that is not a key or owner column
	for _, c := range s.Columns {
		k := next
		if k == len(grown.Columns) || grown.Columns[k].Name != c.Name {
			k = grown.column(c.Name)
		}
		switch {
		case c.isIdentifier() && k < 0:
			c.Required = false
			grown.Columns = append(grown.Columns, c)
		case c.isIdentifier():
		case k < 0:
			grown.Columns = slices.Insert(grown.Columns, next, c)
			next++
		default:
			next = k + 1
		}
	}
	return &grown
}

// SameInputs reports whether a model for one schema also works with the other. The schemas may
// differ only in key and owner columns, Grow, aliases, time zones and Ignore.
func SameInputs(a, b *Schema) bool {
	own := func(s *Schema) *Schema {
		s = s.WithoutKeys()
		out := &Schema{Name: s.Name, Unit: s.Unit, Label: s.Label, Image: s.Image}
		for _, c := range s.Columns {
			c.Zone = ""
			if !c.Owner {
				out.Columns = append(out.Columns, c)
			}
		}
		return out
	}
	return a.view == b.view && own(a).Digest() == own(b).Digest()
}

// Renumbering maps item ids between two versions of a recommender's schema. Element i of the result
// is the new id (in s) of the item that has id i in the older schema. It returns nil unless all of
// the following hold:
//
//   - The schemas differ at most in their item catalogue.
//   - No item was removed.
//   - The label's history is the only feature that holds ids.
func Renumbering(s, older *Schema) []int {
	if s.LabelColumn().Kind != ID || len(s.Tables()) != 1 || !s.Covers(older) ||
		s.ownColumns() != older.ownColumns() || s.Inputs() != older.Inputs() {
		return nil
	}
	histories := 0
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.gathered() && c.Of == s.Label:
			histories++
		case c.Name != s.Label && c.Feature() && !c.same(&older.Columns[older.column(c.Name)]):
			return nil
		}
	}
	if histories == 0 {
		return nil
	}
	ids := make([]int, older.Classes())
	for id := range ids {
		ids[id] = id
	}
	for i, id := range s.LabelColumn().valuesOf(older.LabelColumn().Categories) {
		ids[i+1] = int(id)
	}
	return ids
}
