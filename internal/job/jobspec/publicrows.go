package jobspec

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// MaxPublicRows returns the maximum number of rows in a job's public data set. A limit on the file
// size is not enough, because a row can be much larger in memory than in the file. A small image is
// enlarged to the size that the schema specifies, and even a short text takes 4 KB if the schema
// keeps original texts.
func MaxPublicRows(s *schemas.Schema) int {
	switch from, to := s.Place(s.ImageInput()); {
	case s.ImageInput() == "" &&
		slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.KeepsText() }):
	case s.ImageInput() == "":
		return math.MaxInt
	// The schema has one numeric column per pixel instead of an image column. Allow more rows than
	// for an image column, so that a file that lists the pixels as numbers never reaches the limit.
	case from == to:
		return 1 << 29 / s.Values()
	}
	return 1 << 24 / s.Values() // limits the rows to 128 MiB in memory
}
