// Package merge combines the schemas of parties that do not share their rows. A merged column lists
// the union of the parties' values and has the widest of their ranges.
//
// [Drafts] creates a federation's first schema, and [Extend] adds to a schema that is in use.
package merge

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// Source is one party's schema.
type Source struct {
	Name   string // identifies the party or its file in messages
	Schema *schemas.Schema
}

// Extend returns a copy of base with the values and ranges of the sources. Existing values keep
// their positions, and columns their kinds. It ignores columns that base lacks. The error names
// every conflict.
func Extend(base *schemas.Schema, sources ...Source) (*schemas.Schema, error) {
	out := *base
	out.Columns = slices.Clone(base.Columns)
	var conflicts []error
	for _, source := range sources {
		for _, other := range source.Schema.Columns {
			k := schemas.ColumnIndex(&out, other.Name)
			if k < 0 {
				continue
			}
			c := &out.Columns[k]
			if c.Kind == schemas.Key || c.Owner && c.Hashed { // such a column holds any value
				continue
			}
			if describe(c) != describe(&other) && (c.Name == out.Label || !generalise(&other, *c)) {
				conflicts = append(conflicts, fmt.Errorf("column %s is %s, but in %s it is %s",
					c.Name, describe(c), source.Name, describe(&other)))
				continue
			}
			widen(&out, c, &other)
		}
	}
	if conflicts != nil {
		return nil, errors.Join(conflicts...)
	}
	fitHistories(&out)
	if schemas.HasHistoryColumns(&out) { // their ranges follow those of other columns
		out = *schemas.WithHistoryColumns(&out)
	}
	return &out, out.Validate()
}

// describe says how a column's cells are read. Only columns with equal descriptions can be merged.
func describe(c *schemas.Column) string {
	switch {
	case c.Kind == schemas.ID && c.Hashed:
		return "a hashed id"
	case c.Kind == schemas.ID && len(c.Categories) > 0:
		return "a listed id"
	case c.Kind == schemas.ID:
		return "a numeric id"
	case c.Bits != 0:
		return fmt.Sprintf("an image of shape %v with bits: %d", c.Shape, c.Bits)
	case c.Kind == schemas.Image:
		return fmt.Sprint("an image of shape ", c.Shape)
	case c.Since != "":
		return "the " + c.Duration + " since " + c.Since
	case c.Duration != "":
		return "a duration in " + c.Duration
	case c.Part != "":
		return "the " + c.Part + " of " + c.Of
	case c.Percent:
		return "a number that reads 50% as 0.5"
	case c.Kind == schemas.Numeric:
		return "a number"
	}
	return "a " + string(c.Kind)
}

// widen adds the values and the range of other to column c of s.
func widen(s *schemas.Schema, c, other *schemas.Column) {
	if c.Event { // each shop may have its own word for a purchase
		c.Purchase = appendNew(c.Purchase, other.Purchase)
	}
	switch {
	case c.Hashed || c.Part != "": // another range would change the hashes
	case len(c.Categories) > 0:
		c.Categories = union(s, c, other.Categories)
		if c.Kind == schemas.ID {
			c.Max = float64(len(c.Categories))
		}
	default:
		c.Min, c.Max = min(c.Min, other.Min), max(c.Max, other.Max)
		c.LongTail = c.LongTail && c.Min >= 0
	}
}

// union appends to c's list the values that an import would not match to one of its entries.
func union(s *schemas.Schema, c *schemas.Column, values []string) []string {
	normalise := schemas.Composed
	if s.Grow && schemas.Folds(s, c) {
		normalise = func(value string) string { return schemas.FoldedIn(s, value) }
	}
	list, listed := slices.Clip(c.Categories), map[string]bool{}
	for _, value := range list {
		listed[normalise(value)] = true
	}
	for _, value := range values {
		if key := normalise(value); !listed[key] && !schemas.IsPlaceholder(value) &&
			!schemas.IsFiller(value) {
			list, listed[key] = append(list, value), true
		}
	}
	return list
}

// fitHistories gives each history column the id range of the column that it is derived from.
func fitHistories(s *schemas.Schema) {
	for i := range s.Columns {
		c := &s.Columns[i]
		if k := schemas.ColumnIndex(s, c.Of); k >= 0 && schemas.Gathered(c) {
			c.Max = max(c.Max, s.Columns[k].Max)
		}
	}
}
