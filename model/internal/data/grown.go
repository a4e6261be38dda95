package data

import (
	"reflect"
	"slices"
)

// A schema can grow by additional categories, ids and wider ranges. Rows of the older schema are
// then valid in the grown one if the old words keep their positions. In the other direction, Terms
// converts rows to an older schema.

// Covers reports whether the schema is a grown form of the older one: it has all values of that
// one, and is otherwise equal.
func (s *Schema) Covers(older *Schema) bool {
	if s.Name != older.Name || s.Unit != older.Unit || s.Label != older.Label ||
		!slices.Equal(s.Ignore, older.Ignore) || !slices.Equal(s.Image, older.Image) ||
		len(s.Columns) != len(older.Columns) {
		return false
	}
	for i := range s.Columns {
		if !s.Columns[i].Covers(&older.Columns[i]) {
			return false
		}
	}
	return true
}

// Covers reports whether the column is a grown form of the older one. The order of words does not
// matter.
func (c *Column) Covers(older *Column) bool {
	grown := *older
	switch {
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
	}
	return slices.Equal(c.Categories, grown.Categories) &&
		reflect.DeepEqual(withoutWords(*c), withoutWords(grown))
}

func withoutWords(c Column) Column {
	c.Categories = nil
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

// After returns the schema with its words in the positions of an older schema, which it covers, and
// the new words behind them. Rows of the older schema are then rows of this one.
func (s *Schema) After(older *Schema) *Schema {
	grown := *s
	grown.Columns = slices.Clone(s.Columns)
	for i := range grown.Columns {
		before := &older.Columns[i]
		known := before.words()
		added := slices.DeleteFunc(slices.Clone(s.Columns[i].Categories), func(word string) bool {
			_, has := known[Composed(word)]
			return has
		})
		grown.Columns[i].Categories = append(slices.Clip(before.Categories), added...)
	}
	return &grown
}

// Renumbering returns the id in a recommender's schema for each id of an older one, from 0. It is
// nil unless the schemas differ at most in their catalogue, which has lost no item, and the history
// of the label is the only feature with ids.
func Renumbering(s, older *Schema) []int {
	if s.LabelColumn().Kind != ID || len(s.Tables()) != 1 || !s.Covers(older) ||
		s.Inputs() != older.Inputs() {
		return nil
	}
	histories := 0
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.gathered() && c.Of == s.Label:
			histories++
		case c.Name != s.Label && c.Feature() && !reflect.DeepEqual(c, &older.Columns[i]):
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
