// Package grid holds the code shared by the Parquet and Excel readers: the Cell and Column types,
// limits that protect against decompression bombs, and Spool, which provides random access to a
// stream.
package grid

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// Cell is a value in the text form that it would have in a CSV file. Empty text means a missing
// value.
type Cell struct {
	Text      string
	Value     float64
	Unprinted bool // true if the cell has a Value instead of a Text; see Cell.String
	Number    bool // true for a typed number, whose Text always uses a decimal point
	// These two fields help to detect long numbers, such as ids, that were rounded by the program
	// that wrote the file. That program's precision is not known in advance.
	//
	//   - `LostAt` is the highest precision at which this number would have lost digits.
	//   - `Shows` is a lower bound on the precision, deduced from this number's digits.
	LostAt, Shows Precision
	Formula       Formula
	// From1904 is true for a plain number in a workbook that counts its dates from 1904. The number
	// may be a date that has lost its format.
	From1904 bool
	// Duration is the cell's value if its type is a duration, and 0 otherwise. Text does not show
	// the unit: it is a number of days in a workbook, and usually of nanoseconds in a Parquet file.
	Duration time.Duration
}

// String returns the cell's text, and prints its Value if necessary.
func (c *Cell) String() string {
	if !c.Unprinted {
		return c.Text
	}
	if n := int64(c.Value); n != 0 && float64(n) == c.Value { // integers print much faster
		return strconv.FormatInt(n, 10)
	}
	return strconv.FormatFloat(c.Value, 'f', -1, 64)
}

// IsPlain reports whether x may be a Cell.Value. Such a number prints without an exponent, and has
// lost no digits.
func IsPlain(x float64) bool {
	size := math.Abs(x)
	return size < 1e15 && (size >= 1e-7 || size == 0)
}

// Precision is the number of significant digits that a program preserves. 0 means unknown.
type Precision uint8

// Values of Precision, from fewest to most digits.
const (
	Fifteen Precision = iota + 1 // 15 digits, as in Excel and LibreOffice
	Double                       // the precision of a float64, as in Python libraries
	All
)

// Formula describes the cached result of a formula cell in a workbook. It is 0 for cells without a
// formula.
type Formula uint8

// Kinds of Formula.
const (
	Calculated Formula = iota + 1
	NoResult           // the workbook stores no result for the formula, so the cell is empty
	// The stored result is 0, and the workbook requests recalculation when it is opened. The
	// formula has probably never been calculated.
	Placeholder
)

// Column describes a column of a Parquet file. Callers may set Skip before reading the first row.
type Column struct {
	Name       string
	List       bool
	Unreadable string // the column's type if it is unsupported; the cells are then empty
	Zone       string // time zone of the column's timestamps, if the file records one other than UTC
	Skip       bool   // if true, cells are left empty instead of decoded, to save memory and time
}

// MaxRow is the maximum size of a row in bytes.
const MaxRow = 1 << 20

// ErrLongRow is the error for a row of more than MaxRow bytes.
var ErrLongRow = fmt.Errorf("a row is longer than %d bytes", MaxRow)

// Float returns the cell for a floating-point number of the given bit size, using the shortest text
// that round-trips. NaN becomes a missing value.
func Float(x float64, bits int) Cell {
	exact := float64(1 << 53)
	switch bits {
	case 32:
		exact = 1 << 24
	case 16:
		exact, bits = 1<<11, 32
	}
	size, form := math.Abs(x), byte('f')
	switch {
	case math.IsNaN(x):
		return Cell{}
	case size >= 1e21, size > 0 && size < 1e-7:
		form = 'e'
	}
	cell := Cell{Text: strconv.FormatFloat(x, form, -1, bits), Number: true}
	if size >= exact {
		cell.LostAt = All
	}
	return cell
}

// Contain recovers from a panic that a decoding library raises on a corrupt file, and stores it in
// *err. It must be called with defer.
func Contain(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%w: %w: %v", ErrDamaged, ErrPanic, p)
	}
}
