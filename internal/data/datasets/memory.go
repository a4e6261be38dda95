package datasets

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/memory"
)

// CheckMemory returns an error if the feature matrix for the given number of rows does not fit in
// the memory available to the process. The error names the widest column and suggests how to reduce
// the number of features.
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
		hint = "reduce the image size in the schema"
	case widest.Kind == schemas.Category:
		hint = "use kind: id for columns with many categories, so that each is a single feature"
	case widest.Kind == schemas.Numeric:
		hint = "set inputs: standard, which encodes each number as a single feature"
	case widest.Length > 0:
		hint = "reduce the column's length"
	}
	return fmt.Errorf("%d rows of %d features need %.1f GB of memory, but only %.1f GB is "+
		"available; column %s has %d features: %s, or use fewer rows",
		rows, s.Features(), float64(need)/1e9,
		float64(available)/1e9, widest.Name, width, hint)
}
