package query

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// UnknownError says that a schema lacks a column, or a column lacks a value.
type UnknownError struct {
	Text  string
	Word  string   // that is unknown
	Known []string // in its place
}

func (e *UnknownError) Error() string { return e.Text }

// ColumnError says that a question cannot use a column.
type ColumnError struct{ Column, Problem string }

func (e *ColumnError) Error() string { return "column " + e.Column + " " + e.Problem }

func column(s *schemas.Schema, name string) (*schemas.Column, error) {
	var names []string
	for i := range s.Columns {
		if s.Columns[i].Name == name {
			return &s.Columns[i], nil
		}
		names = append(names, s.Columns[i].Name)
	}
	return nil, &UnknownError{fmt.Sprintf("table %s has no column %.60q", s.Name, name), name, names}
}

// TimeColumn returns the name of a schema's time column, empty if it has none.
func TimeColumn(s *schemas.Schema) string {
	i := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	if i < 0 {
		return ""
	}
	return s.Columns[i].Name
}

// A columnCheck says why a column cannot serve some purpose in a question. The rules name what is
// allowed, so a new kind of column is refused.
type columnCheck func(c *schemas.Column) error

func checkFilterable(c *schemas.Column) error {
	return allow(c, "filters take only listed categories and booleans", schemas.Category,
		schemas.Boolean)
}

func checkGroupable(c *schemas.Column) error {
	return allow(c, "groups take only listed categories, booleans and whole days",
		schemas.Category, schemas.Boolean, schemas.Time)
}

func checkMeasurable(c *schemas.Column) error {
	return allow(c, "sums, means and quantiles take only numbers and booleans",
		schemas.Numeric, schemas.Boolean)
}

func allow(c *schemas.Column, rule string, kinds ...schemas.Kind) error {
	switch {
	case c.Owner:
		return &ColumnError{c.Name, "names the owners of rows, and no query reads those"}
	case c.Key:
		return &ColumnError{c.Name, "belongs to the key of rows, and no query reads that"}
	case !slices.Contains([]string{"", schemas.PartWeekday, schemas.PartMonth}, c.Part):
		return &ColumnError{c.Name,
			fmt.Sprintf("is the %s of a time, and queries take only whole days", c.Part)}
	case !slices.Contains(kinds, c.Kind):
		return &ColumnError{c.Name, fmt.Sprintf("is of kind %s, and %s", c.Kind, rule)}
	}
	return nil
}

// columnValues returns the values of a column of categories or booleans, by their number in a row.
func columnValues(c *schemas.Column) []string {
	if c.Kind == schemas.Boolean {
		return []string{"false", "true"}
	}
	return c.Categories
}
