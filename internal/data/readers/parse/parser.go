// Package parse converts the text or cells of a data file into rows of a schema.
//
// A file passes through these steps:
//
//   - encoding.go decompresses gzip and decodes the text to UTF-8.
//   - table.go splits CSV into a header and records. typed.go does the same for the cells that a
//     Decoder returns, and json.go reads JSON objects.
//   - csv_columns.go matches the header to the schema.
//   - inherit.go fills empty cells from the first line of their group.
//   - csv.go converts each record to a row, and fields.go parses each value. shortcuts.go reads
//     the most common cells directly.
//   - rows.go delivers the valid rows and counts the invalid ones.
//   - omitted.go reports the rows that are not delivered.
//   - validation.go calls package validate to accept or reject the file as a whole.
//
// The dialect*.go files apply the format options that a node's table has saved from earlier
// imports. Most callers should use package readers, which detects the format and supplies the
// Decoder.
package parse

import (
	"time"

	"choir.example/internal/data/readers/grid"
)

// Parser reads data files according to a Config. Without a Decoder it supports only text formats.
type Parser struct {
	Config
	Decoder Decoder // opens Parquet files and workbooks; if nil, they are rejected

	Texts    *[]string // if not nil, receives the current row's text for each column
	Decoding *Decoding // if not nil, receives the file's encoding

	// extraColumn names a column to decode even if the schema ignores it, such as the column that a
	// Filter tests.
	extraColumn     string
	scoring         *scoringState // non-nil during batch prediction
	zoneFromDialect bool          // true if Zone comes from the options saved by earlier imports
}

// Decoder opens files with typed cells, such as Parquet files and workbooks. It is an interface so
// that programs that only read text formats do not link the decoders.
type Decoder interface {
	// Detects reports whether the decoder supports a file, given the file's first bytes. Eight
	// bytes are enough.
	Detects(head []byte) bool
	Open(file grid.File, o DecodeOptions) (*TypedFile, error)
}

// DecodeOptions are the settings that a Decoder needs.
type DecodeOptions struct {
	Sheet      string         // see Config.Sheet
	Zone       *time.Location // time zone in which to format Parquet timestamps; may be nil
	ArrowZones bool           // whether to use the time zones in the file's Arrow schema
	// ColumnKey normalises a column name. In a directory of Parquet files, columns of different
	// files are merged if their normalised names are equal.
	ColumnKey func(name string) string
}

// TypedFile is an open Parquet file, directory of Parquet files, or workbook sheet.
type TypedFile struct {
	Next  func() (line int, cells []grid.Cell, err error) // returns io.EOF after the last row
	Close func()

	Workbook  bool
	Sheet     string // the name of the workbook's sheet
	OnlySheet bool   // true if no other sheet contains data

	Columns []grid.Column // nil for a workbook, whose header is one of its rows
	Folder  Folder        // nil unless the input is a directory
}

// Folder is a directory of Parquet files (its parts). Lines are numbered consecutively across all
// parts.
type Folder interface {
	// Place returns the name of the part that contains a line, and the line number within that
	// part.
	Place(line int) (part string, own int)
	// ColumnsAt returns the indexes of the columns that are present in the part containing line.
	ColumnsAt(line int) []int
	// FirstLines returns the line number at which each non-empty Parquet file of the directory
	// starts.
	FirstLines() []int
}
