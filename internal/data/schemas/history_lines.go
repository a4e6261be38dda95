package schemas

import "slices"

// HasLines reports whether a schema with totals stores order lines. Rows that are totals already
// have their time in the key.
func HasLines(s *Schema) bool {
	return HasTotals(s) &&
		!slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Kind == Time && c.Key })
}
