// Package parse turns the text or the cells of a file into rows of a schema.
//
// A file passes through these steps:
//
//   - encoding.go removes gzip, and decodes the text to UTF-8.
//   - table.go splits CSV into a header and records. typed.go does the same for the cells
//     that a Decoder returns, and json.go reads objects.
//   - csv_columns.go matches the header with the schema.
//   - csv.go makes a row of each record, and fields.go parses each value.
//   - rows.go passes on the good rows, and counts the bad ones.
//   - validation.go lets package validate decide about the whole file.
//
// The files named dialect apply what a table remembers of its earlier files. Most callers want
// package readers, which detects the format and supplies the Decoder.
package parse

import (
	"time"

	"choir.example/internal/data/readers/grid"
)

// Parser reads files by a Config. With only that it reads text formats.
type Parser struct {
	Config
	Decoder Decoder // opens Parquet files and workbooks; if it is nil, they are refused

	Texts  *[]string       // receives the texts of the current row, by column; may be nil
	Sample *EncodingSample // receives the evidence of the file's encoding; may be nil

	extraColumn     string        // an ignored column whose texts are needed
	scoring         *scoringState // see ForScoring
	zoneFromDialect bool          // whether Zone is from Earlier
}

// Decoder opens files whose cells have types. It is an interface so that programs which read only
// text do not link the decoders.
type Decoder interface {
	// Detects reports whether it opens a file that begins with these bytes; eight are enough.
	Detects(head []byte) bool
	Open(file grid.File, o DecodeOptions) (*TypedFile, error)
}

// DecodeOptions are the settings that a Decoder needs.
type DecodeOptions struct {
	Sheet      string         // see Config.Sheet
	Zone       *time.Location // in which Parquet's instants are written; may be nil
	ArrowZones bool           // whether the zones in Arrow's schema apply
	// ColumnKey returns the same text for all names that one column has in the parts of a folder.
	ColumnKey func(name string) string
}

// TypedFile is an open Parquet file, folder of Parquet parts, or sheet of a workbook.
type TypedFile struct {
	Next  func() (line int, cells []grid.Cell, err error) // io.EOF after the last row
	Close func()

	Workbook  bool
	Sheet     string // the name of the workbook's sheet
	OnlySheet bool   // whether no other sheet has values

	Columns []grid.Column // nil for a workbook, whose header is one of its rows
	Folder  Folder        // nil for a single file
}

// Folder is a folder of Parquet parts. Its lines count on through all parts.
type Folder interface {
	// Place returns the part that holds a line, and the line within it.
	Place(line int) (part string, own int)
	// ColumnsAt returns the indexes of the columns in the part that holds a line.
	ColumnsAt(line int) []int
	// FirstLines returns the line on which each part with rows begins.
	FirstLines() []int
}
