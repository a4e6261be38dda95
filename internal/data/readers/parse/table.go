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

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Table is a file as text: its header, and then its rows. It must be closed.
type Table struct {
	name      string
	Separator rune
	Header    []string
	before    int // lines above the header
	Line      int // line on which the last row begins
	limit     *limitedReader
	quotes    *bareQuotes
	csv       *csv.Reader
	head      []byte // the first whole lines, from the header on
	// for columns without a name, the row number expected next; 0 before the first row
	numbers []int
	indexes []int      // columns whose names say that they hold row numbers
	typed   *typedRows // nil for CSV

	whole    bool             // whether head is all of the file
	asIs     bool             // whether the file is said to be right
	totals   *validate.Totals // nil if they count as rows
	first    int              // line of the first row
	sample   [][]string       // the first rows, to compare the header with
	warnings []FieldWarning
	notes    sideNotes

	twoHeaders bool // whether the first row goes on with the header, and is to be left out

	rawHeader []string  // the header as it is written
	sepLine   bool      // whether a first line names the separator
	scoring   *Scoring  // of a scoring caller; may be nil
	rewinder  *rewinder // for a scoring caller's CSV; otherwise nil
}

// OpenTable reads up to the header: the line that names most columns of the schema or, without a
// schema, has most fields. The file's content says whether it is CSV.
func (p Parser) OpenTable(r io.Reader, name string, s *schemas.Schema) (t *Table, err error) {
	defer func() {
		if err == nil {
			t.asIs = p.AsIs
			t.findIndexes(s)
			t.expectTotals(p)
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

// openCSV is OpenTable for CSV. Without a schema, the separator is the one that most lines agree
// with.
func (p Parser) openCSV(text *bufio.Reader, name string, s *schemas.Schema) (*Table, error) {
	t := &Table{name: name, Separator: p.Separator}
	t.separatorLine(text)
	head, _ := text.Peek(BufferSize) // an error recurs when the header is read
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
	header, err := t.csv.Read()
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

// startRecords reads CSV from the start of a row on. limit is the maximum size of a row.
func (t *Table) startRecords(r io.Reader, limit int) {
	t.limit = newLimit(r, limit)
	t.quotes = newBareQuotes(t.limit, t.Separator)
	t.csv = newRecords(t.quotes, t.Separator)
}

func (t *Table) setHeader(header []string) {
	t.rawHeader = slices.Clone(header)
	for _, field := range header {
		t.Header = append(t.Header, schemas.Composed(strings.TrimSpace(field)))
	}
	t.numbers = make([]int, len(t.Header))
}

func newRecords(r io.Reader, comma rune) *csv.Reader {
	records := csv.NewReader(bufio.NewReaderSize(r, BufferSize))
	records.Comma, records.ReuseRecord, records.FieldsPerRecord = comma, true, -1
	return records
}

// records returns the well-formed records of a text.
func records(text []byte, comma rune) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		r := newRecords(newBareQuotes(bytes.NewReader(text), comma), comma)
		for {
			fields, err := r.Read()
			if err == nil && !yield(fields) || err != nil && !errors.As(err, new(*csv.ParseError)) {
				return
			}
		}
	}
}

// LookAhead calls see for the first rows, and perhaps the header, without using them up.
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
	for row := range records(t.head, t.Separator) {
		if len(row) >= len(t.Header) {
			see(row)
		}
	}
}

// Next reads one row, with as many fields as the header. Rows without any value are skipped, as
// spreadsheets leave them below a table. After a BadRow the file can be read further; any other
// error is final.
func (t *Table) Next() (line int, fields []string, err error) {
	for {
		if fields, err = t.record(); err != nil {
			return 0, nil, t.end(err)
		}
		t.reportCells(fields)
		t.dropNotes(fields)
		// Parquet has no spare rows
		if !isBlank(fields) || t.typed != nil && t.typed.Columns != nil {
			break
		}
	}
	t.first = cmp.Or(t.first, t.Line)
	if err := t.checkRepeatedHeader(fields); err != nil {
		return t.Line, nil, t.badRow(err)
	}
	if t.totals != nil && !isBlank(fields) {
		if err := t.totals.Row(fields); err != nil {
			return t.Line, nil, t.badRow(err)
		}
	}
	if more := fields[min(len(fields), len(t.Header)):]; len(fields) < len(t.Header) ||
		!isBlank(more) {
		return t.Line, nil,
			t.badRow(fmt.Errorf("wrong number of fields: %d, want %d", len(fields), len(t.Header)))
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

// end returns the error with which the rows have ended, unless the first has proved to be a total.
// That row was passed on, so it cannot be left out any more.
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
	if t.typed != nil {
		t.Line, fields, err = t.typed.next(len(t.Header))
		return fields, err
	}
	t.limit.reset()
	if t.rewinder != nil {
		t.rewinder.advance(t.csv.InputOffset())
	}
	fields, err = t.csv.Read()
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

// checkUnnamed checks a value in a column without a name, which must be empty or, as pandas and R
// write it, the row's number. In the first column the numbers may have gaps, as after a filter.
func (t *Table) checkUnnamed(i int, text string) error {
	if text == "" {
		return nil
	}
	n, err := strconv.Atoi(text)
	uncounted := t.notes.uncounted > 0 && i >= t.notes.uncounted
	if err != nil || uncounted || i > 0 && t.numbers[i] > 0 && n != t.numbers[i] {
		return fmt.Errorf("column %d has the value %s, and no name in the header; "+
			"name it there, or export the file without it", i+1, schemas.Quoted(text))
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

// recordLine returns the line on which the last row begins.
func (t *Table) recordLine() int {
	line, _ := t.csv.FieldPos(0)
	return t.before + line
}

func (t *Table) badRow(err error) error {
	t.discardRow()
	return validate.NewBadRow(t.name, t.Line, validate.Fault{Err: err})
}

// wrapError adds the file, the line and the position to an error.
func (t *Table) wrapError(err error) error {
	var p *csv.ParseError
	switch {
	case errors.Is(err, errLongRow) && t.Line == 0:
		return fmt.Errorf("%s:1: %w Or the header has too many columns: a schema has at most %d",
			t.name, err, schemas.MaxColumns)
	case errors.Is(err, errLongRow):
		return fmt.Errorf("%s:%d: %w", t.name, t.Line+1, err)
	case !errors.As(err, &p):
		return fmt.Errorf("read %s: %w", t.name, err)
	case p.StartLine != p.Line: // leaving it out would also drop uncounted rows
		return fmt.Errorf("%s:%d: %w, in a field that goes on to line %d",
			t.name, t.before+p.StartLine, p.Err, t.before+p.Line)
	}
	return validate.NewBadRow(t.name, t.before+p.Line,
		validate.Fault{Err: fmt.Errorf("%w, at byte %d", p.Err, p.Column)})
}
