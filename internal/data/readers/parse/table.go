package parse

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Table reads a tabular file (CSV, Parquet or a workbook) as a header followed by rows of text
// fields. It must be closed.
type Table struct {
	name      string
	Separator rune
	Header    []string
	before    int // number of lines above the header
	Line      int // line on which the most recently read row starts
	limit     *grid.Bounded
	quotes    *bareQuotes
	csv       *recordReader
	head      []byte // the first complete lines, starting with the header
	// `numbers` holds the next row number expected in each unnamed column, or 0 before the first
	// row. It is used to check that these columns contain only row numbers.
	numbers []int
	indexes []int      // columns whose names identify them as row numbers
	typed   *typedRows // nil for CSV
	// values holds the plainValue of each field of the last row, so that no number is parsed twice.
	values []float64

	whole bool // true if head contains the whole file
	asIs  bool // see Config.AsIs
	// totals detects rows that sum up other rows, such as a final "Total" line. If it is nil, they
	// are read as ordinary rows.
	totals   *validate.Totals
	first    int        // line number of the first data row
	sample   [][]string // the first rows, used to validate the header
	warnings []FieldWarning
	notes    sideNotes
	searches *schemas.Schema // the schema, if it has a search column

	noRow      bool // true if the last line was rejected as a header or a row of totals
	twoHeaders bool // true if the first row is a second header line and must be skipped

	rawHeader []string  // the header before trimming and normalisation
	sepLine   bool      // true if the file starts with a "sep=" line
	scoring   *Scoring  // non-nil during batch prediction
	rewinder  *rewinder // non-nil during batch prediction on CSV

	shared *SharedRows // see Config.Shared
}

// OpenTable opens a tabular file and reads it up to and including the header. The header is the
// line that names the most schema columns or, if s is nil, the line with the most fields. The
// format (CSV, Parquet or workbook) is detected from the content.
func (p Parser) OpenTable(r io.Reader, name string, s *schemas.Schema) (t *Table, err error) {
	defer func() {
		if err == nil {
			t.asIs = p.AsIs
			t.findIndexes(s)
			t.expectTotals(p)
			if s.Problem() == schemas.Events { // events have no amounts, and a visitor may search for "total"
				t.totals = nil
			}
			if s != nil && schemas.SearchColumn(s) != nil {
				t.searches = s
			}
			if s == nil || s.Grow {
				t.expectNotes(t.sample)
			}
		}
	}()
	if file := p.typedFile(r); file != nil && p.Check() == nil {
		return p.openTyped(file, file.Size(), name, s)
	}
	in, head, err := p.unpack(r, name)
	if err != nil {
		return nil, err
	}
	if p.isTyped(head) {
		return p.spoolTyped(in, name, s)
	}
	text, err := p.decodeText(in, head, name)
	if err != nil {
		return nil, err
	}
	return p.openCSV(text, name, s)
}

// openCSV implements OpenTable for CSV. If s is nil, it chooses the separator that splits the most
// lines consistently.
func (p Parser) openCSV(text *bufio.Reader, name string, s *schemas.Schema) (*Table, error) {
	t := &Table{name: name, Separator: p.Separator}
	t.separatorLine(text)
	// An error can be ignored here, because it is returned again when the header is read.
	head, _ := text.Peek(BufferSize)
	above := t.findHeader(head, s)
	for range above {
		skipLine(text)
	}
	t.before += above
	if head, _ = text.Peek(BufferSize); len(head) == BufferSize {
		head = head[:bytes.LastIndexByte(head, '\n')+1]
	}
	t.head, t.whole = bytes.Clone(head), text.Buffered() < BufferSize
	var rest io.Reader = text
	if p.scoring != nil {
		t.rewinder = &rewinder{r: text}
		rest = t.rewinder
	}
	t.startRecords(rest, rowLimit(s))
	header, err := t.csv.read()
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s:1: the file is empty", name)
	}
	if err != nil {
		return nil, t.wrapError(err)
	}
	t.Line = t.recordLine()
	t.quotes.restore(header)
	if hasRowNames(t.head, t.Separator) {
		header = slices.Insert(header, 0, "")
	}
	t.setHeader(header)
	return t, nil
}

// startRecords starts a new CSV reader on r, which must be positioned at the start of a row. limit
// is the maximum size of a row in bytes.
func (t *Table) startRecords(r io.Reader, limit int) {
	t.quotes = newBareQuotes(r, t.Separator, limit)
	t.limit = boundRows(t.quotes, limit)
	var in io.Reader = t.limit
	if !t.whole { // a posted row needs no large buffer
		in = bufio.NewReaderSize(in, BufferSize)
	}
	t.csv = newRecords(in, t.Separator)
}

func (t *Table) setHeader(header []string) {
	t.rawHeader = slices.Clone(header)
	for _, field := range header {
		t.Header = append(t.Header, schemas.Composed(strings.TrimSpace(field)))
	}
	t.numbers = make([]int, len(t.Header))
}

// recordsIn iterates over the CSV records in text, skipping malformed ones.
func recordsIn(text []byte, comma rune) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		r := newRecords(newBareQuotes(bytes.NewReader(text), comma, len(text)), comma)
		for {
			fields, err := r.read()
			if err == nil && !yield(fields) || err != nil && !errors.As(err, new(*csv.ParseError)) {
				return
			}
		}
	}
}

// LookAhead calls the callback for each of the first rows, without consuming them. The header may
// be among these rows.
func (t *Table) LookAhead(see func(row []string)) {
	if t.typed != nil {
		var padded typedRow
		for _, row := range t.typed.ahead {
			padded.fields = append(padded.fields[:0], row.fields...)
			padded.pad(len(t.Header))
			see(padded.fields)
		}
		return
	}
	for row := range recordsIn(t.head, t.Separator) {
		if len(row) >= len(t.Header) {
			see(row)
		}
	}
}

// Next returns the next row, which has as many fields as the header. Blank rows are skipped,
// because spreadsheets often leave them below a table. Reading can continue after a validate.BadRow
// error, but not after any other error.
func (t *Table) Next() (line int, fields []string, err error) {
	t.noRow = false
	for {
		if fields, err = t.record(); err != nil {
			return 0, nil, t.end(err)
		}
		t.reportCells(fields)
		t.dropNotes(fields)
		// Skip blank rows in CSV files and workbooks. In a Parquet file, a blank row is a real row.
		if !isBlank(fields) || t.typed != nil && t.typed.Columns != nil {
			break
		}
	}
	t.first = cmp.Or(t.first, t.Line)
	t.parseValues(fields)
	if err := t.checkRepeatedHeader(fields); err != nil {
		t.noRow = true
		return t.Line, nil, t.badRow(err)
	}
	if t.totals != nil && !isBlank(fields) {
		if err := t.totals.Row(fields, t.values); err != nil {
			t.noRow = true
			return t.Line, nil, t.badRow(err)
		}
	}
	if more := fields[min(len(fields), len(t.Header)):]; len(fields) < len(t.Header) ||
		!isBlank(more) || t.hasExtraFields(fields) {
		return t.Line, nil,
			t.badRow(fmt.Errorf("wrong number of fields: got %d, expected %d", len(fields), len(t.Header)))
	}
	fields = fields[:len(t.Header)]
	for i, name := range t.Header {
		if name != "" || t.asIs {
			continue
		}
		if _, index := slices.BinarySearch(t.indexes, i); index {
			continue
		}
		if err := t.checkUnnamed(i, strings.TrimSpace(fields[i])); err != nil {
			return t.Line, nil, t.badRow(err)
		}
	}
	return t.Line, fields, nil
}

func (t *Table) parseValues(fields []string) {
	t.values = slices.Grow(t.values[:0], len(fields))[:len(fields)]
	for i, text := range fields {
		if text == validate.Unprinted && t.typed != nil && t.typed.isKeptTyped(i) {
			t.values[i] = t.typed.values[i]
		} else {
			t.values[i] = plainValue(text)
		}
	}
}

// end handles the error that stopped the reading of rows, usually io.EOF. It normally returns that
// error unchanged.
//
// At the end of the file, the first row may turn out to be the total of the other rows. The caller
// has already received that row, so it is too late to skip it. In that case, the method returns an
// error that rejects the whole file.
func (t *Table) end(err error) error {
	if t.totals == nil || !errors.Is(err, io.EOF) {
		return err
	}
	if total := t.totals.End(); total != nil {
		return fmt.Errorf("%s:%d: %w", t.name, t.first, total)
	}
	return err
}

// record reads the fields of the next line.
func (t *Table) record() (fields []string, err error) {
	if t.shared != nil {
		t.Line, fields, err = t.shared.Next()
		return fields, err
	}
	if t.typed != nil {
		t.Line, fields, err = t.typed.next(len(t.Header))
		return fields, err
	}
	t.limit.NextRecord()
	if t.rewinder != nil {
		t.rewinder.advance(t.csv.offset())
	}
	fields, err = t.csv.read()
	if errors.Is(err, io.EOF) {
		return nil, io.EOF
	}
	if err != nil {
		return nil, cmp.Or(t.recoverFromQuote(err), t.wrapError(err))
	}
	t.Line = t.recordLine()
	t.quotes.restore(fields)
	return fields, nil
}

// checkUnnamed checks a value in an unnamed column. The value must be empty or a row number, as
// written by pandas and R. In the first column, row numbers may have gaps, as they do after
// filtering.
func (t *Table) checkUnnamed(i int, text string) error {
	if text == "" {
		return nil
	}
	n, err := strconv.Atoi(text)
	uncounted := t.notes.uncounted > 0 && i >= t.notes.uncounted
	if err != nil || uncounted || i > 0 && t.numbers[i] > 0 && n != t.numbers[i] {
		return fmt.Errorf("column %d has the value %s but no name in the header; add a name to the "+
			"header, or export the file without this column", i+1, schemas.Quoted(text))
	}
	t.numbers[i] = n + 1
	return nil
}

func isBlank(fields []string) bool {
	for _, f := range fields {
		if strings.TrimSpace(f) != "" {
			return false
		}
	}
	return true
}

// recordLine returns the line on which the most recently read row starts.
func (t *Table) recordLine() int { return t.before + t.csv.line }

func (t *Table) badRow(err error) error {
	t.discardRow()
	return validate.NewBadRow(t.name, t.Line, validate.CellError{Err: hideCells(t.searches, err)})
}

// wrapError adds the file, the line and the position to an error.
func (t *Table) wrapError(err error) error {
	var p *csv.ParseError
	switch {
	case errors.Is(err, errLongRow) && t.Line == 0:
		return fmt.Errorf("%s:1: %w; also check whether the header has too many columns (a schema has "+
			"at most %d)",
			t.name, err, schemas.MaxColumns)
	case errors.Is(err, errLongRow):
		return fmt.Errorf("%s:%d: %w", t.name, t.Line+1, err)
	case !errors.As(err, &p):
		return fmt.Errorf("read %s: %w", t.name, err)
	// The malformed field spans several lines, so it may have consumed an unknown number of rows.
	// Reject the whole file rather than skip one row.
	case p.StartLine != p.Line:
		return fmt.Errorf("%s:%d: %w, in a field that continues to line %d",
			t.name, t.before+p.StartLine, p.Err, t.before+p.Line)
	}
	return validate.NewBadRow(t.name, t.before+p.Line,
		validate.CellError{Err: fmt.Errorf("%w, at byte %d", p.Err, p.Column)})
}
