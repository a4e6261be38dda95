package table

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
)

// SchemaDifference describes the first difference between a node's schema and the one that a job or
// store wants.
func SchemaDifference(own, want *schemas.Schema, who string) string {
	held := ColumnsByName(own)
	for i := range want.Columns {
		c := &want.Columns[i]
		if held[c.Name] == nil {
			return fmt.Sprintf("column %s is missing", ShortName(c.Name))
		}
		if !held[c.Name].Covers(c) {
			return fmt.Sprintf("column %s %s", ShortName(c.Name),
				columnDifference(held[c.Name], c, who))
		}
		delete(held, c.Name)
	}
	for i := range own.Columns {
		if name := own.Columns[i].Name; held[name] != nil && !mayBeAdded(own, held[name]) {
			return fmt.Sprintf("column %s is not among the %s's, and is not optional",
				ShortName(name), who)
		}
	}
	return cmp.Or(rowDifference(own, want, who), "its columns are in another order")
}

// ColumnsByName returns a schema's columns by name.
func ColumnsByName(s *schemas.Schema) map[string]*schemas.Column {
	columns := make(map[string]*schemas.Column, len(s.Columns))
	for i := range s.Columns {
		columns[s.Columns[i].Name] = &s.Columns[i]
	}
	return columns
}

// rowDifference describes a difference between schemas that is not in a column. It may be empty.
func rowDifference(own, want *schemas.Schema, who string) string {
	switch {
	case own.Label != want.Label:
		return fmt.Sprintf("the label is %s, the %s wants %s", ShortName(own.Label), who,
			ShortName(want.Label))
	case own.Name != want.Name:
		return fmt.Sprintf("its name is %s, the %s wants %s", ShortName(own.Name), who,
			ShortName(want.Name))
	case own.Unit != want.Unit:
		return fmt.Sprintf("a row is a %s, the %s wants a %s", ShortName(own.Unit), who,
			ShortName(want.Unit))
	case !slices.Equal(own.Image, want.Image):
		return fmt.Sprintf("its images are %v, the %s wants %v", own.Image, who, want.Image)
	}
	return ""
}

// mayBeAdded reports whether a schema may gain a column: an optional one, a key or an owner.
func mayBeAdded(s *schemas.Schema, c *schemas.Column) bool {
	return c.Kind == schemas.Key || c.Owner || !c.Required && s.Image == nil
}

// columnDifference describes how a column differs from the wanted one, which it does not cover.
func columnDifference(own, want *schemas.Column, who string) string {
	if own.Kind != want.Kind {
		return fmt.Sprintf("is %s, the %s wants %s", own.Kind, who, want.Kind)
	}
	sorted := slices.Sorted(slices.Values(own.Categories))
	for _, word := range want.Categories {
		if _, has := slices.BinarySearch(sorted, word); !has {
			return fmt.Sprintf("lacks %s, which the %s wants", ShortName(word), who)
		}
	}
	a, b := reflect.ValueOf(own).Elem(), reflect.ValueOf(want).Elem()
	for i := range a.NumField() {
		key, _, _ := strings.Cut(a.Type().Field(i).Tag.Get("json"), ",")
		mayGrow := key == "min" || key == "max" || key == "categories" || key == "key" && own.Key ||
			key == "required" && own.Owner || key == "aliases" || key == "zone"
		if !mayGrow && !reflect.DeepEqual(a.Field(i).Interface(), b.Field(i).Interface()) {
			return fmt.Sprintf("has %s %v, the %s wants %v", key, a.Field(i), who, b.Field(i))
		}
	}
	return fmt.Sprintf("goes from %v to %v, the %s wants %v to %v", own.Min, own.Max, who, want.Min,
		want.Max)
}

// ShortName shortens a name that would fill the text.
func ShortName(name string) string { return Shorten(name, 40) }

// Shorten cuts a text to a number of bytes. It replaces what it cuts by dots.
func Shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	limit -= len("…")
	for limit > 0 && !utf8.RuneStart(text[limit]) {
		limit--
	}
	return text[:limit] + "…"
}
