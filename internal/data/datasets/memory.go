package datasets

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/memory"
)

// CheckMemory returns an error if the features of so many rows cannot fit into the process's
// memory. It names the widest column, and what makes rows narrower.
func CheckMemory(s *schemas.Schema, rows int) error {
	need := 4 * int64(rows) * int64(s.Features())
	ok, available := memory.Fits(need)
	if ok {
		return nil
	}
	widest, width := s.LabelColumn(), 0
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Name != s.Label && schemas.WidthOf(s, c) > width {
			widest, width = c, schemas.WidthOf(s, c)
		}
	}
	hint := "ignore some columns"
	switch {
	case width == 1:
	case widest.Kind == schemas.Image:
		hint = "make image smaller in the schema"
	case widest.Kind == schemas.Category:
		hint = "give columns with many categories kind: id, which is one feature"
	case widest.Kind == schemas.Numeric:
		hint = "set inputs: standard, in which a number is one feature"
	case widest.Length > 0:
		hint = "lower its length"
	}
	return fmt.Errorf("%d rows of %d features need %.1f GB of memory, and %.1f GB are left; "+
		"column %s has %d features: %s, or use fewer rows", rows, s.Features(), float64(need)/1e9,
		float64(available)/1e9, widest.Name, width, hint)
}
