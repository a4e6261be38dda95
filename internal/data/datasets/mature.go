package datasets

import (
	"fmt"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// Immature applies the schema's label delay to the rows of one export. It returns a test for the
// rows whose label is not final by the time of the newest row, and a note that counts them. The
// note is empty if there are none.
func Immature(s *schemas.Schema, rows []schemas.Row) (is func(schemas.Row) bool, note string) {
	maturity := schemas.NewMaturity(s)
	if maturity == nil {
		return func(schemas.Row) bool { return false }, ""
	}
	newest, now := int64(math.MinInt64), time.Now().Unix()
	for _, row := range rows {
		newest = maturity.Newest(newest, row, now)
	}
	is = func(row schemas.Row) bool { return !maturity.Mature(row, newest) }
	if n := len(rows) - len(slices.DeleteFunc(slices.Clone(rows), is)); n > 0 {
		note = fmt.Sprintf("left out %s whose label delay of %s had not ended by the newest row",
			format.Count(n, "row"), s.LabelDelay)
	}
	return is, note
}
