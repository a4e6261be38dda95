package schemas

import (
	"reflect"
	"slices"
)

// A schema can grow: it can gain categories, ids, wider ranges, optional columns, key columns and
// owner columns. Existing rows stay valid as long as the old categories keep their indices. These
// rows have no values for the new columns. The type `Terms` converts rows of the grown schema back
// to the older schema.

// Covers reports whether s is a backward-compatible extension of the older schema. That is, s
// accepts all values that the older schema accepts. It may add optional columns, key columns and
// owner columns, but must otherwise be equal. The `Ignore`, `Grow`, `LabelDelay` and `Baskets`
// fields, aliases, time zones, and the `Group` and `Inherit` settings are not compared. A purchase
// log cannot become an event log, because its rows would no longer count as purchases.
func (s *Schema) Covers(older *Schema) bool {
	if s.Name != older.Name || s.Unit != older.Unit || s.Label != older.Label ||
		!slices.Equal(s.Image, older.Image) || (s.Problem() == Events) != (older.Problem() == Events) {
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
	grown.Keep = older.Keep || KeepsID(c)
	if c.Owner {
		// Do not compare the `Required` field of owner columns, because Schema.After adjusts that
		// field to suit the older schema.
		grown.Required = c.Required
	}
	switch {
	// A column that stores the text itself can replace any text column, because all text features
	// can be computed from the text.
	case c.KeepsText() && older.Kind == Text:
		return c.Required == older.Required
	// Hashed columns, and columns derived from the time column, must not change. For example,
	// widening the range of a hashed column would change its hashes.
	case c.Hashed || c.Part != "":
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
		// If the range now includes negative numbers, LongTail must be off, because it requires
		// Min ≥ 0.
		grown.LongTail = older.LongTail && c.Min >= 0
	}
	return slices.Equal(c.Categories, grown.Categories) && sameEssence(*c, grown)
}

// same reports whether two columns are equal, ignoring Key and what essence removes.
func (c *Column) same(other *Column) bool {
	a, b := *c, *other
	a.Key = b.Key
	return slices.Equal(c.Categories, other.Categories) && sameEssence(a, b)
}

func sameEssence(a, b Column) bool {
	if sameQuestion(&a, &b) {
		a.OneOf = b.OneOf
	}
	return reflect.DeepEqual(essence(a), essence(b))
}

// essence returns the column without its categories and without the settings that only affect how
// files are read, how rows are split, or which values may be proposed.
func essence(c Column) Column {
	c.Categories, c.Aliases, c.Zone, c.NoneOf, c.Pending = nil, nil, "", nil, nil
	c.Group, c.Entity, c.Inherit, c.Shareable = false, false, false, false
	c.Remarks, c.Purchase = false, nil
	c.Counter = false
	c.TimeOfDay = nil
	c.Count = false
	c.Guests = nil
	if c.Cancelled { // each shop may have its own words for a cancellation
		c.OneOf, c.Filled = nil, false
	}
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

// firstWord returns the number that encodes the first entry of c.Categories. It is 1 in an id
// column and 0 in a category column.
func (c *Column) firstWord() float64 {
	if c.Kind == ID {
		return 1
	}
	return 0
}

// WordOf returns the category or listed id that a value stands for. ok is false if the column does
// not list one.
func WordOf(c *Column, x float64) (word string, ok bool) {
	i := x - c.firstWord()
	if c.Kind == Sequence || !(i >= 0 && i < float64(len(c.Categories))) {
		return "", false
	}
	return c.Categories[int(i)], true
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
		// Keep the older column's n-gram settings, because existing rows may hold n-grams that were
		// hashed with them.
		if c.KeepsText() && before.Buckets > 0 {
			c.Length, c.Buckets, c.Words = before.Length, before.Buckets, before.Words
			c.Characters, c.Seed = before.Characters, before.Seed
		}
		grown.Columns = append(grown.Columns, c)
	}
	next := 0 // where to insert a new column that is not a key or owner column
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
// differ only in key, group, owner, quantity and cancelled columns, aliases, time zones,
// inheritance, and the `Grow`, `Ignore`, `LabelDelay` and `Baskets` fields.
func SameInputs(a, b *Schema) bool {
	own := func(s *Schema) *Schema {
		s = s.WithoutKeys()
		out := &Schema{Name: s.Name, Unit: s.Unit, Label: s.Label, Image: s.Image,
			History: s.History}
		for _, c := range s.Columns {
			c.Zone, c.Inherit = "", false
			c.Counter = false
			c.TimeOfDay = nil
			if !c.isIdentifier() && !c.describesAction() {
				out.Columns = append(out.Columns, c)
			}
		}
		return out
	}
	return a.view == b.view && (a.Problem() == Events) == (b.Problem() == Events) &&
		own(a).Digest() == own(b).Digest()
}

// Renumbering maps item ids between two versions of a recommender's schema. Element i of the result
// is the new id (in s) of the item that has id i in the older schema. It returns nil unless all of
// the following hold:
//
//   - The schemas differ at most in their item catalogue.
//   - No item was removed.
//   - The only feature that holds ids is the sequence of earlier items (earlier values of the
//     label).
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
