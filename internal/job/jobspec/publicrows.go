package jobspec

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// MaxPublicRows returns the maximum number of rows in a public data set. The set's size in bytes
// does not bound its memory use: a small image file is resized to the schema's size, and a stored
// raw text takes 4 KB per row however short it is.
func MaxPublicRows(s *schemas.Schema) int {
	switch from, to := s.Place(s.ImageInput()); {
	case s.ImageInput() == "" &&
		slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.KeepsText() }):
	case s.ImageInput() == "":
		return math.MaxInt
	case from == to: // one column per pixel; no numeric data set is large enough to reach this limit
		return 1 << 29 / s.Values()
	}
	return 1 << 24 / s.Values() // 128 MiB
}
