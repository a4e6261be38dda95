package readers

import (
	"io"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// CSV says how a file of rows is written, where the file itself does not show it, and what to do
// about bad rows. The zero value detects what it can, returns an error for values with two possible
// readings, and accepts no bad row. Separator is only for CSV files; the other fields apply to
// every format.
type CSV parse.Config

type (
	// Filter selects rows by the value of one column.
	Filter = parse.Filter
	// Scoring is what a caller of ReadForScoring learns about a file and its rows.
	Scoring = parse.Scoring
	// Room limits the memory and temporary files of Parquet files, workbooks and images.
	Room = grid.Room
)

// ErrNoColumn is wrapped by errors about a file that lacks the column of a Filter, or of ColumnOf.
var ErrNoColumn = parse.ErrNoColumn

// Check returns an error that names the first invalid setting.
func (c CSV) Check() error { return parse.Config(c).Check() }

// NewParser returns a parser for all formats.
func NewParser(how CSV) parse.Parser {
	return parse.Parser{Config: parse.Config(how), Decoder: decoder{}}
}

// ReadCSV reads a file with the zero CSV.
func ReadCSV(
	r io.Reader, name string, s *schemas.Schema, each func(line int, row schemas.Row) error,
) error {
	_, err := CSV{}.Read(r, name, s, each)
	return err
}

// Read calls each for every row of a CSV file, with the line on which it starts. The header names
// the columns, in any order and case; lines above it, such as a title, are skipped. Each column
// of the schema must exist. A column that is neither in the schema nor in its Ignore is an error
// unless it is empty. Read understands gzip, UTF-16, GBK, all line endings, a byte-order mark and
// quotes. An empty field is a missing value. Errors begin with "name:line:". Each row belongs to
// each.
//
// If the schema has Grow, further columns and rows without a label are left out, and optional
// columns may be absent. Skipped names them. For new values see Growth.
//
// Read also takes a Parquet file or an Excel workbook, which it knows by their content. If r cannot
// be read at any place, it is first copied to a temporary file, see Room.
//
// Memory does not grow with the file, with one exception: if the schema gathers sequences, all rows
// are held until the end and then passed on in the order of their time.
func (c CSV) Read(
	r io.Reader, name string, s *schemas.Schema, each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	return FormatCSV.Read(r, name, s, c, each)
}

// ReadJSONL calls each for every line of a file with one JSON object in each line, with the line's
// number. A key is a column of the schema or a name in its Ignore, and occurs at most once. Values
// are numbers, strings as in CSV, true and false, or a list of numbers for a sequence. A value that
// is null or absent is missing. Up to skipBad bad lines are counted and left out. Empty lines are
// skipped. A file that is a single array of objects works as well. For encodings see CSV.Read.
// Errors begin with "name:line:" and name the key. Each row belongs to each. Memory grows as for
// CSV.
func ReadJSONL(
	r io.Reader, name string, s *schemas.Schema, skipBad int,
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	return NewParser(CSV{SkipBad: skipBad}).ReadJSON(r, name, s, each)
}

// ReadText calls each for every line of a file of labelled texts: a label, a tab, and the text up
// to the end of the line. There is no header and no quoting. The schema has exactly two columns,
// its label and a text. Bad lines, errors and rows are handled as in ReadJSONL.
func ReadText(
	r io.Reader, name string, s *schemas.Schema, skipBad int,
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	return NewParser(CSV{SkipBad: skipBad}).ReadText(r, name, s, each)
}

// Decompress returns the content of r, decompressed if it is gzip. The first two bytes tell.
// Reading fails once the content exceeds both 16 MiB and 200 times the bytes that it came from.
func Decompress(r io.Reader) (io.Reader, error) {
	in, err := parse.WithoutGzip(r, false)
	if err != nil {
		return nil, err
	}
	return in.Reader, nil
}
