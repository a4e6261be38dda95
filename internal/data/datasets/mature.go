package datasets

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// Mature removes the rows of one file that schemas.Immature finds, in place. The warning counts
// them, and is nil if there are none. It is an error if they are all of the file's rows.
func Mature[T any](
	s *schemas.Schema, name string, file []T, timeOf func(T) float64,
) (mature []T, warning []string, err error) {
	mature = slices.DeleteFunc(file, schemas.Immature(s, file, timeOf))
	switch len(mature) {
	case len(file):
		return file, nil, nil
	case 0:
		return nil, nil, usererr.WithHint(fmt.Errorf("%s covers less than the label delay of %s", name,
			s.LabelDelay), "export older rows too, or shorten the delay")
	}
	return mature, []string{fmt.Sprintf("%s: left out %s whose label delay of %s had not ended by "+
		"the newest row", name, format.Count(len(file)-len(mature), "row"), s.LabelDelay)}, nil
}

// RowTime returns a function that reads a row's time. Call that only if s has a time column.
func RowTime(s *schemas.Schema) func(schemas.Row) float64 {
	k := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	places := schemas.Places(s)
	return func(row schemas.Row) float64 { return row[places[k]] }
}
