package data

import (
	"io"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/validate"
)

type (
	// CSV holds the format options that cannot be detected from a file, and the policy for bad
	// rows. The zero value detects what it can and accepts no bad rows. The fields are documented
	// at [choir.example/internal/data/readers/parse.Config].
	// The methods are at [choir.example/internal/data/readers.CSV].
	CSV = readers.CSV
)

// Options holds a data file's format options as they appear in configuration files and flags.
type Options dialects.Options

// How parses the options into a file format and reader settings (type [CSV]). The error names the
// first invalid option.
func (o Options) How() (Format, CSV, error) {
	format, how, err := readers.Configure(dialects.Options(o))
	return Format(format), how, err
}

// Format is the format of a data file.
type Format string

// Supported file formats.
const (
	FormatCSV   = Format(readers.FormatCSV)   // CSV, Parquet or a workbook; see CSV.Read
	FormatJSONL = Format(readers.FormatJSONL) // one JSON object per line
	// FormatText has a label, a tab and a text on each line.
	FormatText = Format(readers.FormatText)
)

// Read reads a file in format f and passes every row to the callback. If f is empty, the format is
// detected.
func (f Format) Read(
	r io.Reader, name string, s *Schema, how CSV, each func(line int, row Row) error,
) (validate.Skipped, error) {
	return readers.Format(f).Read(r, name, s, how, each)
}

// Check validates a data file as an import would, without storing any rows or extending the schema.
func (f Format) Check(r io.Reader, name string, s *Schema, how CSV) (validate.Skipped, error) {
	return readers.Format(f).Check(r, name, s, how)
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
