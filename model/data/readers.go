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
	// CSV says how a file of rows is written, where the file itself does not show it, and what to do
	// about bad rows. The zero value detects what it can, and accepts no bad row. The fields
	// are documented at [choir.example/internal/data/readers/parse.Config].
	CSV = readers.CSV
	// Room limits the memory and temporary files of Parquet files, workbooks and images.
	Room = readers.Room
	// Dialect is how the earlier files of a table were written.
	Dialect = dialects.Dialect
	// OddForms are the forms in which one file has contradicted a Dialect.
	OddForms = dialects.OddForms
	// Skipped describes the bad rows that were left out, and what else of a file was not read.
	Skipped = validate.Skipped
	// BadRow is the error for a row that can be left out.
	BadRow = validate.BadRow
	// BadRows receives bad rows.
	BadRows = validate.BadRows
	// Fault is one thing that is wrong in a row.
	Fault = validate.Fault
)

// Values of CSV.Numbers. Each one shows 1249.5.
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

// Errors that the errors of readers wrap.
var (
	ErrUnknownColumn = validate.ErrUnknownColumn // neither in the schema nor in its Ignore
	ErrMissingColumn = validate.ErrMissingColumn // the file lacks a column of the schema
	ErrLabelWords    = validate.ErrLabelWords    // a boolean label has words such as 1 and 2
	ErrMissingWord   = validate.ErrMissingWord   // a word may stand for a missing value
	ErrDecimalComma  = validate.ErrDecimalComma  // a number such as 1,5 needs a setting
	ErrThousands     = validate.ErrThousands     // a number may be a thousand times as much
	ErrEncoding      = validate.ErrEncoding      // not UTF-8, and no encoding was detected
	ErrOtherFile     = validate.ErrOtherFile     // the file is not text, or has no rows
	ErrStrict        = growth.ErrStrict          // a schema with Grow would take the row
)

// Options describe a file of rows in words, as configuration files and flags do.
type Options dialects.Options

// How converts the options. Its error names the first invalid one.
func (o Options) How() (Format, CSV, error) {
	format, how, err := readers.Configure(dialects.Options(o))
	return Format(format), how, err
}

// Format is the format of a file of rows. For images and labels, which are two files, see ReadIDX.
type Format string

// Formats of one file.
const (
	FormatCSV   = Format(readers.FormatCSV)   // a table: CSV, Parquet or a workbook, see CSV.Read
	FormatJSONL = Format(readers.FormatJSONL) // one JSON object in each line, see ReadJSONL
	// a label, a tab and a text in each line, see ReadText
	FormatText = Format(readers.FormatText)
)

// Read calls each for every row of a file in this format; an empty format is detected.
func (f Format) Read(
	r io.Reader, name string, s *Schema, how CSV, each func(line int, row Row) error,
) (Skipped, error) {
	return readers.Format(f).Read(r, name, s, how, each)
}

// Check reads a file of rows as an import would, but keeps none, and grows no schema.
func (f Format) Check(r io.Reader, name string, s *Schema, how CSV) (Skipped, error) {
	return readers.Format(f).Check(r, name, s, how)
}

// Plain converts a file of rows to CSV that every version of choir reads without settings. See
// [readers.Format.Plain].
func (f Format) Plain(
	r io.Reader, name string, s *Schema, how CSV, w io.Writer,
) (rows int, _ Skipped, err error) {
	return readers.Format(f).Plain(r, name, s, how, w)
}

// Column is ColumnOf with the zero CSV.
func (f Format) Column(
	r io.Reader, name string, s *Schema, column string, each func(line int, text string) error,
) error {
	return f.ColumnOf(r, name, s, CSV{}, column, each)
}

// ColumnOf calls each for every row of a file, with its line and the text of one column, which may
// be in the schema or in its Ignore. The other columns are not checked.
func (f Format) ColumnOf(
	r io.Reader, name string, s *Schema, how CSV, column string,
	each func(line int, text string) error,
) error {
	return readers.Format(f).ColumnOf(r, name, s, how, column, each)
}

// ReadCSV reads a file with the zero CSV.
func ReadCSV(r io.Reader, name string, s *Schema, each func(line int, row Row) error) error {
	return readers.ReadCSV(r, name, s, each)
}

// ReadJSONL calls each for every line of a file with one JSON object in each line, with the line's
// number. See [readers.ReadJSONL].
func ReadJSONL(
	r io.Reader, name string, s *Schema, skipBad int, each func(line int, row Row) error,
) (Skipped, error) {
	return readers.ReadJSONL(r, name, s, skipBad, each)
}

// ReadText calls each for every line of a file of labelled texts: a label, a tab, and the text up
// to the end of the line. See [readers.ReadText].
func ReadText(
	r io.Reader, name string, s *Schema, skipBad int, each func(line int, row Row) error,
) (Skipped, error) {
	return readers.ReadText(r, name, s, skipBad, each)
}

// ReadIDX reads images and their labels in MNIST's IDX format (http://yann.lecun.com/exdb/mnist),
// each plain or gzip, and calls each for every image, numbered from 1. See [readers.ReadIDX].
func ReadIDX(
	images, labels io.Reader, s *Schema, positive int, each func(n int, row Row) error,
) error {
	return readers.ReadIDX(images, labels, s, positive, each)
}

// PixelSchema returns a schema for ReadIDX: numeric columns p0, p1 and so on from 0 to 255, and the
// boolean label.
func PixelSchema(name string, pixels int, label string) (*Schema, error) {
	return readers.PixelSchema(name, pixels, label)
}

// WriteCSV writes rows in the form that ReadCSV reads: a header and one line for each row. See
// [readers.WriteCSV].
func WriteCSV(w io.Writer, s *Schema, rows []Row) error { return readers.WriteCSV(w, s, rows) }

// Decompress returns the content of r, decompressed if it is gzip. See [readers.Decompress].
func Decompress(r io.Reader) (io.Reader, error) { return readers.Decompress(r) }
