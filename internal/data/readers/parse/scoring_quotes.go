package parse

import (
	"bytes"
	"encoding/csv"
	"errors"
	"io"
	"strings"
)

// rewinder is a reader that retains the CSV text from the start of the current row. After a quoting
// error, the row can then be reported verbatim. Any following lines that the unclosed quote
// consumed can be read again.
type rewinder struct {
	r      io.Reader
	text   []byte
	row    int   // index in text at which the current row starts
	next   int   // index of the first byte in text that Read has not yet returned
	offset int64 // offset of the current row in the CSV reader's input
	lines  int   // number of lines before the current row in the CSV reader's input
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

// advance makes the row at the given input offset the current row.
func (p *rewinder) advance(offset int64) {
	end := p.row + int(offset-p.offset)
	p.lines += bytes.Count(p.text[p.row:end], []byte("\n"))
	p.row, p.offset = end, offset
}

// cutLine returns the first line of the current row and its line number, and rewinds so that Read
// resumes after that line.
func (p *rewinder) cutLine() (line string, number int) {
	for number = p.lines; line == "" && p.row < len(p.text); number++ {
		text, _, _ := bytes.Cut(p.text[p.row:], []byte("\n"))
		p.row = min(p.row+len(text)+1, len(p.text))
		line = strings.TrimSuffix(string(text), "\r")
	}
	p.next, p.offset, p.lines = p.row, 0, 0
	return line, number
}

var errQuote = errors.New("a quote is not closed, or text follows a closing quote")

// recoverFromQuote handles a CSV quoting error. It returns an error that marks the record's first
// line as an invalid row, and makes reading resume at the next line. It returns nil if err is not a
// quoting error, or if the input cannot be rewound.
func (t *Table) recoverFromQuote(err error) error {
	if t.rewinder == nil || !errors.As(err, new(*csv.ParseError)) && !errors.Is(err, errLongRow) ||
		errors.Is(err, errLongRow) && !bytes.Contains(t.rewinder.text[t.rewinder.row:],
			[]byte("\n")) {
		return nil
	}
	line, number := t.rewinder.cutLine()
	t.before += number
	t.Line = t.before
	t.startRecords(t.rewinder, t.quotes.maxField)
	t.reportCells(strings.Split(line, string(t.Separator)))
	return t.badRow(errQuote)
}
