package parse

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// historyToCompute returns the indexes of all history features if a file has none of them, and nil
// otherwise. has[k] is true if the file has column k.
func historyToCompute(s *schemas.Schema, has []bool) (features []int) {
	for k := 0; s.History != nil && k < len(s.Columns); k++ {
		switch {
		case !s.Columns[k].FromHistory:
		case has[k]:
			return nil
		default:
			features = append(features, k)
		}
	}
	return features
}

// isAttribute reports whether a column describes a series of totals, so that a node can fill it in.
func isAttribute(s *schemas.Schema, c *schemas.Column) bool {
	return s.History != nil && s.Problem() == schemas.Totals && (c.Feature() || c.Entity) &&
		c.Name != s.Label && c.Part == "" && !c.FromHistory &&
		!slices.Contains(s.History.Plans, c.Name) &&
		!slices.Contains(schemas.EntityColumns(s, s.History.By[0]), c.Name)
}
