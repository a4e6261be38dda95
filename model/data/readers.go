package data

import (
	"io"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

type (
	// CSV holds the format options that cannot be detected from a file, and the policy for bad
	// rows. The zero value detects what it can and accepts no bad rows. The fields are documented
	// at [choir.example/internal/data/readers/parse.Config].
	// The methods are at [choir.example/internal/data/readers.CSV].
	CSV = readers.CSV
	// Room limits the memory and temporary disk space used to read Parquet files, workbooks and
	// images. See [choir.example/internal/data/readers/grid.Room].
	Room = readers.Room
	// Dialect records the format options of the files previously imported into a table.
	// See [choir.example/internal/data/dialects.Dialect].
	Dialect = dialects.Dialect
	// OddForms records the format options in which a single file differed from the table's Dialect.
	// See [choir.example/internal/data/dialects.OddForms].
	OddForms = dialects.OddForms
	// Skipped reports the bad rows that were skipped, and any other parts of a file that were not
	// read. See [choir.example/internal/data/validate.Skipped].
	Skipped = validate.Skipped
	// BadRow is the error for an invalid row that can be skipped.
	// See [choir.example/internal/data/validate.BadRow].
	BadRow = validate.BadRow
	// BadRows is the interface through which a reader reports bad rows.
	// See [choir.example/internal/data/validate.BadRows].
	BadRows = validate.BadRows
	// Fault describes one validation error in a row.
	// See [choir.example/internal/data/validate.Fault].
	Fault = validate.Fault
)

// Values of CSV.Numbers. Each value is the number 1249.5 written in that format.
const (
	NumbersPoint          = dialects.NumbersPoint
	NumbersComma          = dialects.NumbersComma
	NumbersGroupedByComma = dialects.NumbersGroupedByComma
	NumbersGroupedByPoint = dialects.NumbersGroupedByPoint
)

// Values of CSV.Dates, for dates such as 03/04/2026.
const (
	DatesDayFirst   = schemas.DatesDayFirst
	DatesMonthFirst = schemas.DatesMonthFirst
)

// Values of CSV.Encoding.
const (
	EncodingUTF8    = dialects.EncodingUTF8
	EncodingUTF16   = dialects.EncodingUTF16
	EncodingWindows = dialects.EncodingWindows
	EncodingGBK     = dialects.EncodingGBK
)

// Sentinel errors that the readers wrap.
var (
	ErrUnknownColumn = validate.ErrUnknownColumn // a column is not in the schema or its Ignore list
	ErrMissingColumn = validate.ErrMissingColumn // the file lacks a column of the schema
	// ErrLabelWords means that a boolean label has non-standard values, such as 1 and 2.
	ErrLabelWords = validate.ErrLabelWords
	// ErrMissingWord means that a value looks like an undeclared marker for missing data.
	ErrMissingWord  = validate.ErrMissingWord
	ErrDecimalComma = validate.ErrDecimalComma // a number such as 1,5 needs a format option
	ErrThousands    = validate.ErrThousands    // ambiguous decimal or thousands separator
	ErrEncoding     = validate.ErrEncoding     // not UTF-8, and no encoding was detected
	ErrOtherFile    = validate.ErrOtherFile    // the file is not text, or has no rows
	// ErrStrict means that a row is rejected only because the schema may not be extended
	// (Schema.Grow is false).
	ErrStrict = growth.ErrStrict
)

// Options holds a data file's format options as they appear in configuration files and flags.
type Options dialects.Options

// How parses the options into a file format and reader settings (type [CSV]). The error names the
// first invalid option.
func (o Options) How() (Format, CSV, error) {
	format, how, err := readers.Configure(dialects.Options(o))
	return Format(format), how, err
}

// Format is the format of a data file. For images and labels in two separate files, see ReadIDX.
type Format string

// Supported file formats.
const (
	FormatCSV   = Format(readers.FormatCSV)   // CSV, Parquet or a workbook; see CSV.Read
	FormatJSONL = Format(readers.FormatJSONL) // one JSON object per line; see ReadJSONL
	// FormatText has a label, a tab and a text on each line; see ReadText.
	FormatText = Format(readers.FormatText)
)

// Read reads a file in format f and passes every row to the callback. If f is empty, the format is
// detected.
func (f Format) Read(
	r io.Reader, name string, s *Schema, how CSV, each func(line int, row Row) error,
) (Skipped, error) {
	return readers.Format(f).Read(r, name, s, how, each)
}

// Check validates a data file as an import would, without storing any rows or extending the schema.
func (f Format) Check(r io.Reader, name string, s *Schema, how CSV) (Skipped, error) {
	return readers.Format(f).Check(r, name, s, how)
}

// Plain converts a data file to CSV that every version of choir can read without format options.
// See [readers.Format.Plain].
func (f Format) Plain(
	r io.Reader, name string, s *Schema, how CSV, w io.Writer,
) (rows int, _ Skipped, err error) {
	return readers.Format(f).Plain(r, name, s, how, w)
}

// Column passes the line number and the text of one column to the callback, for every row of a
// file. It is like ColumnOf, but uses the default format options.
func (f Format) Column(
	r io.Reader, name string, s *Schema, column string, each func(line int, text string) error,
) error {
	return f.ColumnOf(r, name, s, CSV{}, column, each)
}

// ColumnOf passes the line number and the text of one column to the callback, for every row of a
// file. The column may be in the schema or in its Ignore list. Other columns are not validated.
func (f Format) ColumnOf(
	r io.Reader, name string, s *Schema, how CSV, column string,
	each func(line int, text string) error,
) error {
	return readers.Format(f).ColumnOf(r, name, s, how, column, each)
}

// ReadCSV reads a CSV file with the default format options, and passes every row to the callback.
func ReadCSV(r io.Reader, name string, s *Schema, each func(line int, row Row) error) error {
	return readers.ReadCSV(r, name, s, each)
}

// ReadJSONL reads a file with one JSON object per line, and passes every row and its line number to
// the callback. See [readers.ReadJSONL].
func ReadJSONL(
	r io.Reader, name string, s *Schema, skipBad int, each func(line int, row Row) error,
) (Skipped, error) {
	return readers.ReadJSONL(r, name, s, skipBad, each)
}

// ReadText reads a file of labelled texts and passes every line to the callback as a row. A line
// holds a label, a tab and the text. See [readers.ReadText].
func ReadText(
	r io.Reader, name string, s *Schema, skipBad int, each func(line int, row Row) error,
) (Skipped, error) {
	return readers.ReadText(r, name, s, skipBad, each)
}

// ReadIDX reads images and their labels in MNIST's IDX format (http://yann.lecun.com/exdb/mnist).
// Either file may be gzip-compressed. Every image is passed to the callback with its number,
// starting at 1. See [readers.ReadIDX].
func ReadIDX(
	images, labels io.Reader, s *Schema, positive int, each func(n int, row Row) error,
) error {
	return readers.ReadIDX(images, labels, s, positive, each)
}

// PixelSchema returns a schema for ReadIDX. It has numeric columns p0, p1 and so on, each with the
// range 0 to 255, and a boolean label.
func PixelSchema(name string, pixels int, label string) (*Schema, error) {
	return readers.PixelSchema(name, pixels, label)
}

// WriteCSV writes rows in the form that ReadCSV reads: a header and one line for each row. See
// [readers.WriteCSV].
func WriteCSV(w io.Writer, s *Schema, rows []Row) error { return readers.WriteCSV(w, s, rows) }

// Decompress returns the content of r, decompressed if it is gzip. See [readers.Decompress].
func Decompress(r io.Reader) (io.Reader, error) { return readers.Decompress(r) }
