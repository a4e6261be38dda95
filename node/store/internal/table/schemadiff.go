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

// SchemaDifference describes the first difference between a node's schema (`own`) and a required
// schema (`want`). `who` names the source of the required schema in the description, and is "job"
// or "store".
func SchemaDifference(own, want *schemas.Schema, who string) string {
	if why := eventsDifference(own, want, who); why != "" {
		return why
	}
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
			return fmt.Sprintf("column %s is not in the %s's schema and is not optional",
				ShortName(name), who)
		}
	}
	return cmp.Or(rowDifference(own, want, who), "the columns are in a different order")
}

// eventsDifference returns "" unless only one of the schemas is an event log. The same row would
// then be a view in one, and a purchase in the other.
func eventsDifference(own, want *schemas.Schema, who string) string {
	switch is := own.Problem() == schemas.Events; {
	case is == (want.Problem() == schemas.Events):
		return ""
	case is:
		return fmt.Sprintf("it is an event log, but the %s has no session, event or search column", who)
	}
	return fmt.Sprintf("it has no session, event or search column, but the %s expects an event log",
		who)
}

// ColumnsByName returns a schema's columns by name.
func ColumnsByName(s *schemas.Schema) map[string]*schemas.Column {
	columns := make(map[string]*schemas.Column, len(s.Columns))
	for i := range s.Columns {
		columns[s.Columns[i].Name] = &s.Columns[i]
	}
	return columns
}

// rowDifference compares the label, name, row unit and image shape of two schemas. It describes the
// first difference, or returns "" if there is none.
func rowDifference(own, want *schemas.Schema, who string) string {
	switch {
	case own.Label != want.Label:
		return fmt.Sprintf("the label is %s, but the %s expects %s", ShortName(own.Label), who,
			ShortName(want.Label))
	case own.Name != want.Name:
		return fmt.Sprintf("the schema's name is %s, but the %s expects %s", ShortName(own.Name), who,
			ShortName(want.Name))
	case own.Unit != want.Unit:
		return fmt.Sprintf("a row is a %s, but the %s expects a %s", ShortName(own.Unit), who,
			ShortName(want.Unit))
	case !slices.Equal(own.Image, want.Image):
		return fmt.Sprintf("the image shape is %v, but the %s expects %v", own.Image, who, want.Image)
	}
	return ""
}

// mayBeAdded reports whether a column may be added to a schema. Only optional columns, key columns
// and owner columns may be added.
func mayBeAdded(s *schemas.Schema, c *schemas.Column) bool {
	return c.Kind == schemas.Key || c.Owner || !c.Required && s.Image == nil
}

// columnDifference describes why the node's column (own) does not satisfy the required column
// (want).
func columnDifference(own, want *schemas.Column, who string) string {
	if own.Kind != want.Kind {
		return fmt.Sprintf("is %s, but the %s expects %s", own.Kind, who, want.Kind)
	}
	sorted := slices.Sorted(slices.Values(own.Categories))
	for _, word := range want.Categories {
		if _, has := slices.BinarySearch(sorted, word); !has {
			return fmt.Sprintf("lacks the value %s, which the %s expects", ShortName(word), who)
		}
	}
	a, b := reflect.ValueOf(own).Elem(), reflect.ValueOf(want).Elem()
	for i := range a.NumField() {
		key, _, _ := strings.Cut(a.Type().Field(i).Tag.Get("json"), ",")
		mayGrow := key == "min" || key == "max" || key == "categories" || key == "key" && own.Key ||
			key == "required" && own.Owner || key == "aliases" || key == "zone" ||
			key == "counter" || key == "timeOfDay" ||
			key == "group" || key == "entity" || key == "inherit" || key == "shareable" ||
			key == "noneOf" || key == "pending" || key == "remarks" || key == "purchase" ||
			key == "guests"
		if !mayGrow && !reflect.DeepEqual(a.Field(i).Interface(), b.Field(i).Interface()) {
			return fmt.Sprintf("has %s %v, but the %s expects %v", key, a.Field(i), who, b.Field(i))
		}
	}
	return fmt.Sprintf("ranges from %v to %v, but the %s expects %v to %v",
		own.Min, own.Max, who, want.Min,
		want.Max)
}

// ShortName truncates a name to 40 bytes, for use in a message.
func ShortName(name string) string { return Shorten(name, 40) }

// Shorten truncates text to at most limit bytes. Truncated text ends in an ellipsis.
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
