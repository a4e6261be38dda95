// Package written describes a file of rows as it is written, so that a command can write it again
// with answers. The readers of package model/data fill it in.
package written

import "errors"

// ErrOtherRows is wrapped by the error about a file that lacks most inputs of a model.
var ErrOtherRows = errors.New("the file has other rows than the model reads")

// Asker is a data.BadRows that wants the rows of a file as questions to a model. They are then read
// as a request's inputs are: the label and other columns that the model does not need are not read,
// no history is gathered, and the schema does not grow. With Grow, only the case and blanks of its
// categories do not matter. Any number of rows may be bad.
type Asker interface {
	Asked() *File
}

// File is what a reader and an Asker share. The reader sets Layout and Cells before it passes on a
// row, whether good or bad, and Layout also for a file without rows.
type File struct {
	// Unknown is told of each value in the present row that its column does not know, and what was
	// taken instead. If it is nil, such a value makes a bad row.
	Unknown func(column, why, taken string)

	Layout
	// Cells are the present row: maybe more or fewer than Header has, or one line of JSON. The next
	// row reuses the slice.
	Cells []string
}

// Layout is how a file is written. For a workbook or Parquet, it is the CSV that suits their users.
type Layout struct {
	JSON         bool     // each row is an object, and there is no header
	Header       []string // with the file's own spelling
	Separator    byte
	Declared     bool // a first line such as sep=; names the separator
	DecimalComma bool
	CRLF         bool
	Mark         bool // it begins with a byte-order mark
	// utf-16, windows-1252 or gbk; empty for UTF-8, and as long as all text has been ASCII
	Encoding string
}
