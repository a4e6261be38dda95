package jobspec

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// MaxPublicRows is the largest number of rows in a public set. Its bytes do not bound the memory
// of images, because a small file is resized to the schema's size, nor that of kept texts, which
// take 4 KB in a row however short they are.
func MaxPublicRows(s *schemas.Schema) int {
	switch from, to := s.Place(s.ImageInput()); {
	case s.ImageInput() == "" &&
		slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.KeepsText() }):
	case s.ImageInput() == "":
		return math.MaxInt
	case from == to: // a column for each pixel: more than a set of numbers can unpack to
		return 1 << 29 / s.Values()
	}
	return 1 << 24 / s.Values() // 128 MiB
}
