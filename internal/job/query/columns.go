package query

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// UnknownError reports a column that is not in the schema, or a value that a column does not list.
type UnknownError struct {
	Text  string
	Word  string   // the unknown name or value
	Known []string // the valid alternatives
}

func (e *UnknownError) Error() string { return e.Text }

// ColumnError reports that a query cannot use a column.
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

// TimeColumn returns the name of a schema's time column, or "" if it has none.
func TimeColumn(s *schemas.Schema) string {
	i := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	if i < 0 {
		return ""
	}
	return s.Columns[i].Name
}

// A columnCheck returns an error if a query cannot use a column for a particular purpose. The
// checks use allowlists, so a new kind of column is rejected by default.
type columnCheck func(c *schemas.Column) error

func checkFilterable(c *schemas.Column) error {
	return allow(c, "filters support only listed categories and booleans", schemas.Category,
		schemas.Boolean)
}

func checkGroupable(c *schemas.Column) error {
	return allow(c, "grouping supports only listed categories, booleans and whole days",
		schemas.Category, schemas.Boolean, schemas.Time)
}

func checkMeasurable(c *schemas.Column) error {
	return allow(c, "sums, means and quantiles support only numbers and booleans",
		schemas.Numeric, schemas.Boolean)
}

func allow(c *schemas.Column, rule string, kinds ...schemas.Kind) error {
	switch {
	case c.Owner:
		return &ColumnError{c.Name, "identifies customers, so queries may not read it"}
	case c.Session:
		return &ColumnError{c.Name, "identifies sessions, so queries may not read it"}
	case c.Search:
		return &ColumnError{c.Name, "holds search terms, so queries may not read it"}
	case c.Entity:
		return &ColumnError{c.Name, "identifies entities, so queries may not read it"}
	case c.FromHistory:
		return &ColumnError{c.Name, "is a history feature, so queries may not read it"}
	case c.Key:
		return &ColumnError{c.Name, "is part of the row key, so queries may not read it"}
	case !slices.Contains([]string{"", schemas.PartWeekday, schemas.PartMonth}, c.Part):
		return &ColumnError{c.Name,
			fmt.Sprintf("is the %s of a time, but queries support only whole days", c.Part)}
	case !slices.Contains(kinds, c.Kind):
		return &ColumnError{c.Name, fmt.Sprintf("is of kind %s, but %s", c.Kind, rule)}
	}
	return nil
}

// columnValues returns the values of a category or boolean column, indexed by the number that
// represents them in a row.
func columnValues(c *schemas.Column) []string {
	if c.Kind == schemas.Boolean {
		return []string{"false", "true"}
	}
	return c.Categories
}
