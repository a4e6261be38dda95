package data

import "choir.example/internal/data/schemas"

type (
	// Schema describes the rows of one data set: its columns, and the label to predict.
	// See [choir.example/internal/data/schemas.Schema].
	Schema = schemas.Schema
	// Row is one example. It holds the values of all columns in schema order, with NaN for a
	// missing value. See [choir.example/internal/data/schemas.Row].
	Row = schemas.Row
	// Statistics holds sums over the rows of all nodes, and uses them to standardise features.
	// See [choir.example/internal/data/schemas.Statistics].
	Statistics = schemas.Statistics
)

// Boolean is the kind of a column that holds true or false. A kind is the string that a schema
// file uses for it, such as "numeric".
const Boolean = schemas.Boolean

// ParseSchema parses a schema from JSON. It returns an error for unknown keys, keys in the wrong
// case, duplicate keys, trailing text, and anything that Validate rejects.
func ParseSchema(b []byte) (*Schema, error) { return schemas.ParseSchema(b) }

// Collect computes the sums over rows that standardisation needs, in the layout described at
// Schema.StatLen. Each row adds at most 2^22 to an entry. To combine several nodes, add their
// results element by element.
func Collect(s *Schema, rows []Row) []int64 { return schemas.Collect(s, rows) }

// NewStatistics builds statistics from sums in the layout that [Collect] returns. It copies the
// sums. It returns an error if no set of rows could have produced them.
func NewStatistics(s *Schema, sums []int64) (*Statistics, error) {
	return schemas.NewStatistics(s, sums)
}
