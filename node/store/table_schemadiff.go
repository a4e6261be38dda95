package store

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
// store wants. Who is "job" or "store". Differences that come from growth do not count. The text
// may tell about a single row, because schemas are often drafted from rows.
func SchemaDifference(own, want *schemas.Schema, who string) string {
	held := columnsOf(own)
	for i := range want.Columns {
		c := &want.Columns[i]
		if held[c.Name] == nil {
			return fmt.Sprintf("column %s is missing", short(c.Name))
		}
		if !held[c.Name].Covers(c) {
			return fmt.Sprintf("column %s %s", short(c.Name), otherColumn(held[c.Name], c, who))
		}
		delete(held, c.Name)
	}
	for i := range own.Columns {
		if name := own.Columns[i].Name; held[name] != nil && !mayBeAdded(own, held[name]) {
			return fmt.Sprintf("column %s is not among the %s's, and is not optional", short(name), who)
		}
	}
	return cmp.Or(otherRows(own, want, who), "its columns are in another order")
}

// columnsOf returns a schema's columns by name.
func columnsOf(s *schemas.Schema) map[string]*schemas.Column {
	columns := make(map[string]*schemas.Column, len(s.Columns))
	for i := range s.Columns {
		columns[s.Columns[i].Name] = &s.Columns[i]
	}
	return columns
}

// otherRows describes a difference between schemas that is not in a column. It may be empty.
func otherRows(own, want *schemas.Schema, who string) string {
	switch {
	case own.Label != want.Label:
		return fmt.Sprintf("the label is %s, the %s wants %s", short(own.Label), who, short(want.Label))
	case own.Name != want.Name:
		return fmt.Sprintf("its name is %s, the %s wants %s", short(own.Name), who, short(want.Name))
	case own.Unit != want.Unit:
		return fmt.Sprintf("a row is a %s, the %s wants a %s", short(own.Unit), who, short(want.Unit))
	case !slices.Equal(own.Image, want.Image):
		return fmt.Sprintf("its images are %v, the %s wants %v", own.Image, who, want.Image)
	}
	return ""
}

// mayBeAdded reports whether a schema may gain a column: an optional one, a key or an owner.
func mayBeAdded(s *schemas.Schema, c *schemas.Column) bool {
	return c.Kind == schemas.Key || c.Owner || !c.Required && s.Image == nil
}

// otherColumn describes how a column differs from the wanted one, which it does not cover.
func otherColumn(own, want *schemas.Column, who string) string {
	if own.Kind != want.Kind {
		return fmt.Sprintf("is %s, the %s wants %s", own.Kind, who, want.Kind)
	}
	sorted := slices.Sorted(slices.Values(own.Categories))
	for _, word := range want.Categories {
		if _, has := slices.BinarySearch(sorted, word); !has {
			return fmt.Sprintf("lacks %s, which the %s wants", short(word), who)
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

// short shortens a name that would fill the text.
func short(name string) string { return Shorten(name, 40) }

// Shorten cuts a text to a number of bytes. It replaces what it cuts by dots.
func Shorten(text string, most int) string {
	if len(text) <= most {
		return text
	}
	most -= len("…")
	for most > 0 && !utf8.RuneStart(text[most]) {
		most--
	}
	return text[:most] + "…"
}
