package schemas

import (
	"reflect"
	"slices"
)

// A schema can grow by additional categories, ids and wider ranges, and by optional columns, keys
// and owners. Rows of the older schema are then valid in the grown one if the old words keep their
// positions; they lack the values of new columns. In the other direction, Terms converts rows to an
// older schema.

// Covers reports whether the schema is a grown form of the older one: it has all values of that
// one, may have more optional columns, keys and owners, and is otherwise equal. What the two ignore
// does not matter, nor do Grow, aliases and zones.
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
		case c.isIdentifier(): // it may stand anywhere
		case k < last:
			return false
		default:
			last = k
		}
		shared++
	}
	return shared == len(older.Columns)
}

// columnsByName returns the index of each column.
func (s *Schema) columnsByName() map[string]int {
	places := make(map[string]int, len(s.Columns))
	for i := range s.Columns {
		places[s.Columns[i].Name] = i
	}
	return places
}

// Covers reports whether the column is a grown form of the older one. The order of words does not
// matter.
func (c *Column) Covers(older *Column) bool {
	grown := *older
	grown.Key = older.Key || c.Key
	if c.Owner {
		grown.Required = c.Required // see After
	}
	switch {
	case c.KeepsText() && older.Kind == Text: // a text gives any n-grams and any vector
		return c.Required == older.Required
	case c.Hashed || c.Part != "": // hashes depend on the range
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
		grown.LongTail = older.LongTail && c.Min >= 0 // it has no logarithm of negative numbers
	}
	return slices.Equal(c.Categories, grown.Categories) &&
		reflect.DeepEqual(essence(*c), essence(grown))
}

// same reports whether two columns are equal, whether or not they are keys.
func (c *Column) same(other *Column) bool {
	a, b := essence(*c), essence(*other)
	a.Key = b.Key
	return slices.Equal(c.Categories, other.Categories) && reflect.DeepEqual(a, b)
}

// essence returns the column without its words, and without what only says how to read a file.
func essence(c Column) Column {
	c.Categories, c.Aliases, c.Zone = nil, nil, ""
	return c
}

// words maps categories or listed ids to their values in a row.
func (c *Column) words() map[string]float64 {
	values := make(map[string]float64, len(c.Categories))
	for i, word := range c.Categories {
		values[Composed(word)] = c.firstWord() + float64(i)
	}
	return values
}

// firstWord is the value of the first category or id.
func (c *Column) firstWord() float64 {
	if c.Kind == ID {
		return 1
	}
	return 0
}

// After returns the schema with its columns and words in the positions of an older schema, which it
// covers, and new words, keys and owners behind them. Other new columns follow the column that they
// followed before. An owner is required only if the older rows have one.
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
		if c.KeepsText() && before.Buckets > 0 { // older rows may hold these hashes
			c.Length, c.Buckets, c.Words = before.Length, before.Buckets, before.Words
			c.Characters, c.Seed = before.Characters, before.Seed
		}
		grown.Columns = append(grown.Columns, c)
	}
	next := 0 // the place behind the last column that is no identifier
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

// SameInputs reports whether a model of one schema is also a model of the other: they differ only
// in keys, owners, Grow, aliases, zones and what they ignore.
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

// Renumbering returns the id in a recommender's schema for each id of an older one, from 0. It is
// nil unless the schemas differ at most in their catalogue, which has lost no item, and the history
// of the label is the only feature with ids.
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
