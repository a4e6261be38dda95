// Package grid has what the readers of Parquet files and workbooks share: cells, limits on what a
// file may unpack to, and a spool that gives random access to a stream.
package grid

import (
	"fmt"
	"math"
	"strconv"
)

// Cell is a value as a CSV file would have it. An empty text is a missing value.
type Cell struct {
	Text    string
	Number  bool // a point in the text is a decimal point, whatever the file's texts use
	Rounded bool // the number is so large that its last digits are lost
}

// MaxRow is the largest number of bytes in a row.
const MaxRow = 1 << 20

// ErrLongRow is the error for a row of more than MaxRow bytes.
var ErrLongRow = fmt.Errorf("a row has more than %d bytes", MaxRow)

// Float returns a number of so many bits in the fewest digits that identify it. NaN is missing.
func Float(x float64, bits int) Cell {
	exact := float64(1 << 53)
	if bits == 32 {
		exact = 1 << 24
	}
	size, form := math.Abs(x), byte('f')
	switch {
	case math.IsNaN(x):
		return Cell{}
	case size >= 1e21, size > 0 && size < 1e-7:
		form = 'e'
	}
	return Cell{strconv.FormatFloat(x, form, -1, bits), true, size >= exact}
}

// Contain turns a library's panic about a damaged file into an error. It must be deferred.
func Contain(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%w: %w: %v", ErrDamaged, ErrPanic, p)
	}
}
