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
	Text   string
	Number bool // a point in the text is a decimal point, whatever the file's texts use
	// A long number has lost its last digits if its writer had at most the precision LostAt. It
	// shows that the writer had at least the precision Shows.
	LostAt, Shows Precision
	Formula       Formula
}

// Precision is how many digits of a number a program keeps. 0 says nothing.
type Precision uint8

// Precisions, in rising order.
const (
	Fifteen Precision = iota + 1 // digits, as Excel and LibreOffice keep
	Double                       // those of a float64, as Python's writers keep
	All
)

// Formula says what a workbook has saved of a formula's result. It is 0 for other cells.
type Formula uint8

// Kinds of Formula.
const (
	Calculated  Formula = iota + 1
	NoResult            // the cell is empty
	Placeholder         // it is 0, in a workbook that asks to be calculated when it is opened
)

// Column describes a column of a Parquet file. Callers may change Skip before the first row.
type Column struct {
	Name       string
	List       bool
	Unreadable string // what it holds, if that is not read; its cells are then empty
	Zone       string // of its instants, if the file notes another one than UTC
	Skip       bool   // leave its cells empty, which saves its memory and time
}

// MaxRow is the largest number of bytes in a row.
const MaxRow = 1 << 20

// ErrLongRow is the error for a row of more than MaxRow bytes.
var ErrLongRow = fmt.Errorf("a row has more than %d bytes", MaxRow)

// Float returns a number of so many bits in the fewest digits that identify it. NaN is missing.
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

// Contain turns a library's panic about a damaged file into an error. It must be deferred.
func Contain(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%w: %w: %v", ErrDamaged, ErrPanic, p)
	}
}
