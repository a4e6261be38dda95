package readers

import (
	"io"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// CSV holds the format options that cannot be detected from a data file, and the policy for invalid
// rows. Despite the type's name, all fields except Separator apply to every file format.
//
// With the zero value, the reader detects as much as possible, rejects ambiguous values, and
// tolerates no invalid rows.
type CSV parse.Config

type (
	// Filter selects rows by the value of one column.
	Filter = parse.Filter
	// Omission says why a row of a file is not delivered.
	Omission = parse.Omission
	// Scoring is the state that the parser shares with a caller of ReadForScoring, which reads a
	// file for batch prediction.
	Scoring = parse.Scoring
	// Room holds the limits on memory and temporary disk space for reading Parquet files, workbooks
	// and images.
	Room = grid.Room
)

// ErrNoColumn is wrapped by the error returned when a file lacks the column requested by a Filter
// or by ColumnOf.
var ErrNoColumn = parse.ErrNoColumn

// The values of Omission.
const (
	OmittedOpen     = parse.OmittedOpen
	OmittedBad      = parse.OmittedBad
	OmittedFiltered = parse.OmittedFiltered
)

// Check returns an error that names the first invalid setting.
func (c CSV) Check() error { return parse.Config(c).Check() }

// NewParser returns a parser for all file formats, including Parquet and Excel. The parser uses the
// given format options.
func NewParser(how CSV) parse.Parser {
	return parse.Parser{Config: parse.Config(how), Decoder: decoder{}}
}

// StreamBaskets returns options that build no histories; see [parse.StreamBaskets].
func StreamBaskets(how CSV) CSV { return CSV(parse.StreamBaskets(parse.Config(how))) }

// ReuseRows returns options for a caller that keeps no row; see [parse.ReuseRows].
func ReuseRows(how CSV) CSV { return CSV(parse.ReuseRows(parse.Config(how))) }

// StoredTimes describes the time column of a table.
type StoredTimes = parse.StoredTimes

// WithStoredTimes returns the options of a table with rows; see [parse.WithStoredTimes].
func WithStoredTimes(how CSV, stored StoredTimes) CSV {
	return CSV(parse.WithStoredTimes(parse.Config(how), stored))
}

// KeepWaiting returns options that deliver unlabelled rows; see [parse.KeepWaiting].
func KeepWaiting(how CSV) CSV { return CSV(parse.KeepWaiting(parse.Config(how))) }

// KeepPending returns the options of a table; see [parse.KeepPending].
func KeepPending(how CSV) CSV { return CSV(parse.KeepPending(parse.Config(how))) }

// ForHistory returns the options for a caller that uses datasets.FileHistory. If s has history
// features, the file may lack them, and rows that wait for their label are delivered too.
func ForHistory(how CSV, s *schemas.Schema) CSV {
	if schemas.HasHistoryColumns(s) {
		return KeepWaiting(how)
	}
	return how
}

// ReadCSV is like CSV.Read with default format options.
func ReadCSV(
	r io.Reader, name string, s *schemas.Schema, each func(line int, row schemas.Row) error,
) error {
	_, err := CSV{}.Read(r, name, s, each)
	return err
}

// Read reads a CSV file. It passes every row to the callback `each`, together with the row's first
// line number. The callback may keep the row. Errors start with "name:line:".
//
// The header names the columns, in any order and letter case. Lines above the header, such as a
// title, are skipped. Every column of the schema must be present. Any other column must be empty or
// be in the schema's Ignore list. An empty field is a missing value. Read supports gzip, UTF-16,
// GBK, all line endings, byte-order marks and quoting.
//
// If Schema.Grow is set, extra columns and unlabelled rows are skipped, and optional columns may be
// absent. The returned validate.Skipped lists these cases. The CSV.Growth field determines whether
// values that are new to the schema are accepted.
//
// Read also accepts a Parquet file or an Excel workbook, which it detects by content. If r does not
// support random access, such a file is first copied to a temporary file; see [Room].
//
// Memory use does not grow with the file size, unless the schema derives sequences from earlier
// rows. In that case, all rows are buffered and then delivered in chronological order.
func (c CSV) Read(
	r io.Reader, name string, s *schemas.Schema, each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	return FormatCSV.Read(r, name, s, c, each)
}

// ReadJSONL reads a file with one JSON object per line, and passes every row and its line number to
// the callback `each`. The callback may keep the row. A file that consists of a single array of
// objects is also accepted.
//
// Each JSON key must be a column of the schema or a name in its Ignore list, and may occur at most
// once. Values are numbers, strings (parsed as in CSV), true, false, or a list of numbers for a
// sequence. A null or absent value is treated as missing. Empty lines are ignored, and up to
// skipBad invalid lines are counted and skipped. Errors start with "name:line:" and name the key.
// See CSV.Read for encodings and memory use.
func ReadJSONL(
	r io.Reader, name string, s *schemas.Schema, skipBad int,
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	return NewParser(CSV{SkipBad: skipBad}).ReadJSON(r, name, s, each)
}

// ReadText reads a file of labelled texts, and passes every row to the callback `each`. A line
// consists of a label, a tab and the text. There is no header and no quoting. The schema must have
// exactly two columns, the label and a text. Invalid lines, errors and rows are handled as in
// ReadJSONL.
func ReadText(
	r io.Reader, name string, s *schemas.Schema, skipBad int,
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	return NewParser(CSV{SkipBad: skipBad}).ReadText(r, name, s, each)
}

// Decompress returns a reader for the content of r. It decompresses the content if the first two
// bytes identify it as gzip. Beyond the first 16 MiB of output, reading fails if the compression
// ratio exceeds 200.
func Decompress(r io.Reader) (io.Reader, error) {
	in, err := parse.WithoutGzip(r, false)
	if err != nil {
		return nil, err
	}
	return in.Reader, nil
}
