package data

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/rowfilter"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// CSV says how a file of rows is written, where the file itself does not show it, and what to do
// about bad rows. The zero value detects what it can, returns an error for values with two possible
// readings, and accepts no bad row. Separator is only for CSV files; the other fields apply to
// every format.
type CSV struct {
	// ',', ';', '|' or '\t'; 0 for the one that finds most columns of the schema in the header
	Separator rune
	// numbers are written as 1,5: the same as Numbers "1249,5", but with only a warning where that is
	// unlikely
	DecimalComma bool
	// number of bad rows that may be left out; with one more the whole file is rejected
	SkipBad int

	// how 1249.5 is written, such as "1.249,5"; empty for a decimal point, or any unambiguous form
	Numbers string `json:",omitempty"`
	// the order in dates such as 03/04/2026: "day-first" or "month-first"; if empty, a date such as
	// 21/04/2026 must show it, earlier in the file or in its first 64 KiB
	Dates string `json:",omitempty"`
	// the time zone of dates that name none, such as "Asia/Shanghai" or "+08:00"; empty for that
	// of the schema's time column, or else UTC
	Zone string `json:",omitempty"`
	// words for a missing value, separated by commas, such as "NA,NULL"
	Missing string `json:",omitempty"`
	// the word for true in a boolean label that uses other words than those choir knows
	Positive string `json:",omitempty"`
	// "utf-8", "utf-16", "windows-1252" or "gbk"; empty to detect it
	Encoding string `json:",omitempty"`
	// the name of a workbook's sheet; empty if only one visible sheet has values
	Sheet string `json:",omitempty"`
	// the file is right, whatever speaks against it
	AsIs bool `json:",omitempty"`
	// is for the choir command, which divides a file among nodes by it; nil selects all rows
	Filter *rowfilter.Filter `json:",omitempty"`
	// The file is its reader's own, and may unpack to any size that memory and disk allow. Others
	// may unpack to 16 MiB, or to 200 times their size.
	Own bool `json:"-"`
	// is for a node's tables, which compare the file with their earlier rows; may be nil
	Review *validate.Review `json:"-"`
	// rows may lack their label, which is then NaN, and the file its column
	Unlabelled bool `json:"-"`
	// the rows are a few events and no export, so all its JSON objects may lack the owner
	Batch bool `json:"-"`
	// limits the memory and temporary files of Parquet files, workbooks and images; may be nil
	Room *Room `json:"-"`
	// is set before each row is passed on: whether its time is Zoneless, in no sure zone; may be nil
	Zoneless *bool `json:"-"`
	// is set for a folder of Parquet parts, whose lines count on through all of them: it returns the
	// part that holds a line, and the line in it; may be nil
	Place *func(line int) (part string, own int) `json:"-"`
	// how a table's earlier files were written; nil if nothing is remembered
	Earlier *Dialect `json:"-"`
	// whether the file's zone, from Zone or from the file itself, replaces the schema's; UTC never
	// replaces a zone. See Skipped.Zone.
	SetsZone bool `json:"-"`

	// Bad receives every bad row, with all that is wrong in it. The file is then read to the end
	// before it is rejected for its bad rows. May be nil.
	Bad BadRows `json:"-"`
	// Growth takes the values that the schema lacks, if that has Grow. It must have begun with that
	// schema, and the rows fit its own. If it is nil, such values make bad rows.
	Growth *Growth `json:"-"`

	texts  *[]string // receives the texts of the present row, by column; may be nil
	clues  *clues    // receives what shows the file's encoding; may be nil
	wanted string    // an ignored column whose texts are needed
	images fs.FS     // has the images that rows name by their paths; may be nil
	asking *asking   // set if Bad is a written.Asker

	zoneRecalled bool // whether Zone is from Earlier
}

// Check returns an error that names the first invalid setting.
func (c CSV) Check() error {
	for _, f := range []struct {
		key, value string
		words      []string
	}{
		{"numbers", c.Numbers, numberForms},
		{"dates", c.Dates, []string{DatesDayFirst, DatesMonthFirst}},
		{"encoding", c.Encoding, []string{EncodingUTF8, EncodingUTF16, EncodingWindows, EncodingGBK}},
	} {
		if f.value != "" && !slices.Contains(f.words, f.value) {
			return setting.Errorf(f.key, " is %s, want %s", schemas.Quoted(f.value),
				strings.Join(f.words, ", "))
		}
	}
	switch {
	case c.Separator != 0 && !slices.Contains(separators, c.Separator):
		return setting.Errorf("separator", " is %q, want one of %q", c.Separator, separators)
	case c.DecimalComma && c.Numbers != "" && c.Numbers != NumbersComma:
		return setting.Errorf("numbers", " is %s, beside a decimal comma", c.Numbers)
	}
	_, err := parseZone(c.Zone)
	return err
}

// separators that a header may use, the most likely first
var separators = []rune{',', ';', '\t', '|'}

// ReadCSV reads a file with the zero CSV.
func ReadCSV(r io.Reader, name string, s *Schema, each func(line int, row Row) error) error {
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
	r io.Reader, name string, s *Schema, each func(line int, row Row) error,
) (Skipped, error) {
	return FormatCSV.Read(r, name, s, c, each)
}

func (c CSV) readTable(
	r io.Reader, name string, s *Schema, each func(line int, row Row) error,
) (Skipped, error) {
	if c.Filter != nil {
		c.wanted = c.Filter.Column
	}
	f, err := c.open(r, name, s)
	if err != nil {
		return Skipped{}, err
	}
	defer f.table.close()
	if c.Filter != nil {
		if f.filtered, err = f.fieldOf(c.Filter.Column); err != nil {
			return Skipped{}, usererr.WithKind(err, ErrMissingColumn)
		}
	}
	return f.rows(f.next, each)
}

// csvFile is a CSV file after its header.
type csvFile struct {
	reading
	table   *table
	columns []int // for each field its column in the schema; -1 if ignored
	image   int   // the field with the row's image; -1 if there is none
	lacks   []int // the optional columns of the schema that it does not have
	part    partRead

	filtered int // the field that CSV.Filter looks at
}

func (c CSV) open(r io.Reader, name string, s *Schema) (*csvFile, error) {
	t, err := c.openTable(r, name, s)
	if err != nil {
		return nil, err
	}
	f := &csvFile{reading: newReading(name, s, c), table: t}
	f.parts = t.parts()
	// spreadsheets use ; if numbers have a decimal comma, and may then put points between thousands
	f.fields.doubting = t.comma == ';'
	respell(t.header, s)
	err = f.match(t.header)
	if err == nil || errors.Is(err, ErrUnknownColumn) {
		if err := f.renamedInPart(); err != nil {
			t.close()
			return nil, err
		}
	}
	if err != nil {
		t.close()
		if err := t.headless(s); err != nil {
			return nil, err
		}
		for _, name := range t.header {
			if schemas.FieldIndex(s, name) < 0 {
				err = cmp.Or(checkName(name), err)
			}
		}
		return nil, fmt.Errorf("%s:%d: %w", name, t.last, err)
	}
	f.leaveUnread()
	f.examine()
	f.describe()
	f.watch.line, f.watch.table, f.watch.fields = &t.last, t, f.columns
	return f, nil
}

// next reads one row. After a BadRow the file can be read further; any other error is final.
func (f *csvFile) next() (line int, row Row, err error) {
	line, texts, err := f.nextSelected()
	if err != nil {
		return line, nil, err
	}
	row = f.empty()
	if f.absent, err = f.lacksAt(line); err != nil {
		return line, nil, err
	}
	for _, k := range f.absent {
		if f.schema.Columns[k].Of == "" {
			f.watch.lack(k)
			_ = f.setText(row, k, "") // the column is optional
		}
	}
	for i, text := range texts {
		if k := f.columns[i]; k >= 0 {
			err = f.setText(row, k, text)
		} else if i == f.image {
			err = f.setImage(row, text)
		}
		if err != nil {
			break
		}
	}
	if err = f.bad(line, err); err != nil {
		f.table.leaveOut()
	}
	return line, row, f.table.blameHeader(f.table.blameFormula(err, f.columns))
}

// Decompress returns the content of r, decompressed if it is gzip. The first two bytes tell.
// Reading fails once the content exceeds both 16 MiB and 200 times the bytes that it came from.
func Decompress(r io.Reader) (io.Reader, error) {
	in, err := withoutGzip(r, false)
	if err != nil {
		return nil, err
	}
	return in.Reader, nil
}

const (
	readAhead = 1 << 16
	maxRow    = grid.MaxRow
)

var errLongRow = errors.New("is there a quote that nothing closes?")

// limitedReader returns an error if a row takes more than so many bytes, so that a quote which is
// never closed does not read the whole file into memory.
type limitedReader struct {
	r          io.Reader
	most, left int
}

func newLimit(r io.Reader, most int) *limitedReader {
	return &limitedReader{r, most, most + readAhead}
}

func (l *limitedReader) reset() { l.left = l.most + readAhead }

func (l *limitedReader) Read(b []byte) (int, error) {
	if l.left <= 0 {
		return 0, fmt.Errorf("a row of more than %d bytes; %w", l.most, errLongRow)
	}
	n, err := l.r.Read(b[:min(len(b), l.left)])
	l.left -= n
	return n, err
}

// WriteCSV writes rows in the form that ReadCSV reads: a header and one line for each row. A
// missing value is an empty field. If a row does not fit the schema, it returns an error with the
// row's number, from 1, and writes nothing. The same happens for schemas whose rows do not contain
// the original values of a file, because of a text or a gathered sequence.
func WriteCSV(w io.Writer, s *Schema, rows []Row) error {
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Kind == Text || c.Kind == Key || c.Hashed || schemas.Gathered(c) {
			return fmt.Errorf("write CSV: column %s: its rows hold ids and not what they come from", c.Name)
		}
	}
	for i, row := range rows {
		if err := schemas.CheckRow(s, row); err != nil {
			return fmt.Errorf("write CSV: row %d: %w", i+1, err)
		}
	}
	cw := csv.NewWriter(w)
	fields, places := make([]string, len(s.Columns)), schemas.Places(s)
	for i := range s.Columns {
		fields[i] = s.Columns[i].Name
	}
	if err := cw.Write(fields); err != nil {
		return fmt.Errorf("write CSV: %w", err)
	}
	for _, row := range rows {
		for i := range s.Columns {
			fields[i] = schemas.ToText(&s.Columns[i], row[places[i]:places[i+1]])
		}
		if err := cw.Write(fields); err != nil {
			return fmt.Errorf("write CSV: %w", err)
		}
	}
	cw.Flush()
	if err := cw.Error(); err != nil {
		return fmt.Errorf("write CSV: %w", err)
	}
	return nil
}
