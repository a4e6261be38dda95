package parse

import (
	"bytes"
	"encoding/csv"
	"errors"
	"io"
	"strings"
)

// rewinder keeps the text of CSV from the present row on. So a row with a wrong quote can be shown
// as it is written, and the lines that its quote has swallowed can be read again.
type rewinder struct {
	r      io.Reader
	text   []byte
	row    int   // where the present row begins in text
	next   int   // the first byte of text that Read has not returned
	offset int64 // of the present row, as the CSV reader counts
	lines  int   // before the present row, likewise
}

func (p *rewinder) Read(b []byte) (n int, err error) {
	if p.next < len(p.text) {
		n = copy(b, p.text[p.next:])
	} else {
		n, err = p.r.Read(b)
		p.text = append(append(p.text[:0], p.text[p.row:]...), b[:n]...)
		p.row, p.next = 0, p.next-p.row
	}
	p.next += n
	return n, err
}

// advance moves on to the row at an offset.
func (p *rewinder) advance(offset int64) {
	end := p.row + int(offset-p.offset)
	p.lines += bytes.Count(p.text[p.row:end], []byte("\n"))
	p.row, p.offset = end, offset
}

// cutLine returns the first line of the present row, and its number. Read starts again after it.
func (p *rewinder) cutLine() (line string, number int) {
	for number = p.lines; line == "" && p.row < len(p.text); number++ {
		text, _, _ := bytes.Cut(p.text[p.row:], []byte("\n"))
		p.row = min(p.row+len(text)+1, len(p.text))
		line = strings.TrimSuffix(string(text), "\r")
	}
	p.next, p.offset, p.lines = p.row, 0, 0
	return line, number
}

var errQuote = errors.New("a quote is not closed, or text follows the closing one")

// recoverFromQuote makes a bad row of the line on which a record with a wrong quote begins, and
// goes on with the next line. It returns nil for other errors, and if the table has no replay.
func (t *Table) recoverFromQuote(err error) error {
	if t.rewinder == nil || !errors.As(err, new(*csv.ParseError)) && !errors.Is(err, errLongRow) ||
		errors.Is(err, errLongRow) && !bytes.Contains(t.rewinder.text[t.rewinder.row:],
			[]byte("\n")) {
		return nil
	}
	line, number := t.rewinder.cutLine()
	t.before += number
	t.Line = t.before
	t.startRecords(t.rewinder, t.limit.limit)
	t.reportCells(strings.Split(line, string(t.Separator)))
	return t.badRow(errQuote)
}
