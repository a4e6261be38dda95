package data

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	core "choir.example/model/internal/data"
)

// table is a CSV file as text: its header, and then its rows.
type table struct {
	name   string
	comma  rune
	header []string
	before int // lines above the header
	last   int // line on which the last row begins
	limit  *limitedReader
	csv    *csv.Reader
	// for columns without a name, the row number expected next; 0 before the first row
	numbers []int
}

// maxAbove is the largest number of lines above a header, such as a title, a date or an empty line.
const maxAbove = 20

// openTable reads up to the header: the line that names most columns of the schema or, without a
// schema, has most fields.
func (c CSV) openTable(r io.Reader, name string, s *Schema) (*table, error) {
	text, err := c.plain(r, name)
	if err != nil {
		return nil, err
	}
	t := &table{name: name, comma: c.Separator}
	t.separatorLine(text)
	head, _ := text.Peek(readAhead) // an error recurs when the header is read
	above := t.findHeader(head, s)
	for range above {
		skipLine(text)
	}
	t.before += above
	t.limit = newLimit(text)
	t.csv = csv.NewReader(bufio.NewReaderSize(t.limit, readAhead))
	t.csv.Comma, t.csv.ReuseRecord, t.csv.FieldsPerRecord = t.comma, true, -1
	header, err := t.csv.Read()
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s:1: the file is empty", name)
	}
	if err != nil {
		return nil, t.wrong(err)
	}
	t.last = t.line()
	for _, field := range header {
		t.header = append(t.header, core.Composed(strings.TrimSpace(field)))
	}
	t.numbers = make([]int, len(t.header))
	return t, nil
}

// separatorLine skips the first line sep=; with which Excel declares the separator.
func (t *table) separatorLine(text *bufio.Reader) {
	start, _ := text.Peek(5)
	if len(start) < 5 || !strings.EqualFold(string(start[:4]), "sep=") {
		return
	}
	skipLine(text)
	if t.before++; t.comma == 0 {
		t.comma = rune(start[4])
	}
}

func skipLine(text *bufio.Reader) {
	for {
		if _, err := text.ReadSlice('\n'); !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}

// findHeader tries all separators, unless one is given, on the first lines, and returns the number
// of lines above the header.
func (t *table) findHeader(head []byte, s *Schema) (above int) {
	try := separators
	if t.comma != 0 {
		try = []rune{t.comma}
	}
	t.comma = try[0]
	most := 0
	for line := range maxAbove {
		for _, comma := range try {
			r := csv.NewReader(bytes.NewReader(head))
			r.Comma = comma
			fields, _ := r.Read()
			if n := likeHeader(fields, s); n > most {
				most, above, t.comma = n, line, comma
			}
		}
		end := bytes.IndexByte(head, '\n')
		if end < 0 {
			break
		}
		head = head[end+1:]
	}
	return above
}

// likeHeader is the number of fields in a line that name columns or, without a schema, are not
// empty.
func likeHeader(fields []string, s *Schema) (n int) {
	for _, name := range fields {
		name = strings.TrimSpace(name)
		if s == nil && name != "" || s != nil && core.FieldIndex(s, name) >= 0 {
			n++
		}
	}
	return n
}

// next reads one row, with as many fields as the header. Rows without any value are skipped, as
// spreadsheets leave them below a table. After a BadRow the file can be read further; any other
// error is final.
func (t *table) next() (line int, fields []string, err error) {
	for {
		t.limit.reset()
		fields, err = t.csv.Read()
		if errors.Is(err, io.EOF) {
			return 0, nil, io.EOF
		}
		if err != nil {
			return 0, nil, t.wrong(err)
		}
		t.last = t.line()
		if !blank(fields) {
			break
		}
	}
	if more := fields[min(len(fields), len(t.header)):]; len(fields) < len(t.header) || !blank(more) {
		return t.last, nil,
			t.bad(fmt.Errorf("wrong number of fields: %d, want %d", len(fields), len(t.header)))
	}
	fields = fields[:len(t.header)]
	for i, name := range t.header {
		if name != "" {
			continue
		}
		if err := t.nameless(i, strings.TrimSpace(fields[i])); err != nil {
			return t.last, nil, t.bad(err)
		}
	}
	return t.last, fields, nil
}

// nameless checks a value in a column without a name, which must be empty or, as pandas and R write
// it, the row's number.
func (t *table) nameless(i int, text string) error {
	if text == "" {
		return nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || t.numbers[i] > 0 && n != t.numbers[i] {
		return fmt.Errorf("column %d has the value %s, and no name in the header", i+1, core.Quoted(text))
	}
	t.numbers[i] = n + 1
	return nil
}

func blank(fields []string) bool {
	for _, f := range fields {
		if strings.TrimSpace(f) != "" {
			return false
		}
	}
	return true
}

// line returns the line on which the last row begins.
func (t *table) line() int {
	line, _ := t.csv.FieldPos(0)
	return t.before + line
}

func (t *table) bad(err error) error { return newBadRow(t.name, t.last, Fault{Err: err}) }

// wrong adds the file, the line and the position to an error.
func (t *table) wrong(err error) error {
	var p *csv.ParseError
	switch {
	case errors.Is(err, errLongRow):
		return fmt.Errorf("%s:%d: %w", t.name, t.last+1, err)
	case !errors.As(err, &p):
		return fmt.Errorf("read %s: %w", t.name, err)
	case p.StartLine != p.Line: // leaving it out would also drop uncounted rows
		return fmt.Errorf("%s:%d: %w, in a field that goes on to line %d",
			t.name, t.before+p.StartLine, p.Err, t.before+p.Line)
	}
	return newBadRow(t.name, t.before+p.Line,
		Fault{Err: fmt.Errorf("%w, at byte %d", p.Err, p.Column)})
}
