package parse

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/readers/grid"
)

// bareQuotes is a reader that hides stray quotation marks from encoding/csv. That package rejects a
// quotation mark in an unquoted field, as in 12" pizza. Its LazyQuotes option is not used, because
// the option also lets an unclosed quote silently consume the rest of the file.
//
// Database clients write tab-separated text without any quoting, so a field may also start with a
// stray quotation mark. In such text, only a well-formed quoted field is read as quoted.
type bareQuotes struct {
	r     io.Reader
	comma byte
	last  byte // the previous byte
	state quoteState
	found bool // true once a quotation mark has been replaced with hiddenQuote

	maxField int          // how far to look for a closing quotation mark, in bytes
	ahead    bytes.Buffer // text that was read from r during that search
	err      error        // the error from r, which follows the text in ahead
}

type quoteState int

const (
	unquoted quoteState = iota
	quoted
	closed // the previous byte was a quotation mark inside a quoted field
	// The malformed state means that text followed a closing quotation mark. encoding/csv rejects
	// such a line and resumes at the next one.
	malformed
)

// hiddenQuote temporarily replaces a quotation mark that encoding/csv must not see. This byte never
// occurs in UTF-8.
const hiddenQuote = "\xff"

func newBareQuotes(r io.Reader, comma rune, maxField int) *bareQuotes {
	return &bareQuotes{r: r, comma: byte(comma), last: '\n', maxField: maxField}
}

func (q *bareQuotes) Read(b []byte) (int, error) {
	n, err := q.fill(b)
	for i := 0; i < n; i++ {
		if q.state == unquoted || q.state == quoted {
			next := bytes.IndexByte(b[i:n], '"')
			if next < 0 {
				break
			}
			i += next
		}
		if i > 0 {
			q.last = b[i-1]
		}
		q.step(&b[i], b[i+1:n])
	}
	if n > 0 {
		q.last = b[n-1]
	}
	return n, err
}

// fill reads the next bytes without changing them.
func (q *bareQuotes) fill(b []byte) (n int, err error) {
	if q.ahead.Len() > 0 {
		return q.ahead.Read(b)
	}
	if q.err == nil {
		n, q.err = q.r.Read(b)
	}
	return n, q.err
}

// step advances the state by the byte b. rest holds the bytes after b in the current buffer.
func (q *bareQuotes) step(b *byte, rest []byte) {
	switch {
	case q.state == quoted:
		q.state = closed
	case q.state == unquoted && q.opensField(rest), q.state == closed && *b == '"':
		q.state = quoted
	case q.state == unquoted:
		*b, q.found = hiddenQuote[0], true
	case *b == '\n', q.state == closed && *b == q.comma:
		q.state = unquoted
	default:
		q.state = malformed
	}
}

// opensField reports whether the quotation mark before rest starts a quoted field.
func (q *bareQuotes) opensField(rest []byte) bool {
	if q.last != q.comma && q.last != '\n' {
		return false
	}
	if q.comma != '\t' {
		return true
	}
	for text := rest; ; text = slices.Concat(rest, q.ahead.Bytes()) {
		end := closingQuote(text)
		switch {
		case end >= 0 && end+1 < len(text):
			return text[end+1] == '\t' || text[end+1] == '\n' || text[end+1] == '\r'
		case len(text) < len(rest)+q.ahead.Len(): // search q.ahead before reading more
		case q.err != nil, len(text) > q.maxField:
			return end >= 0
		default:
			_, q.err = io.CopyN(&q.ahead, q.r, int64(len(text)+1))
		}
	}
}

// closingQuote returns the index of the first quotation mark that is not doubled, or -1.
func closingQuote(text []byte) int {
	for at := 0; ; at += 2 {
		next := bytes.IndexByte(text[at:], '"')
		if next < 0 {
			return -1
		}
		at += next
		if at+1 == len(text) || text[at+1] != '"' {
			return at
		}
	}
}

// restore puts the quotation marks back into fields.
func (q *bareQuotes) restore(fields []string) {
	for i := 0; q.found && i < len(fields); i++ {
		fields[i] = strings.ReplaceAll(fields[i], hiddenQuote, `"`)
	}
}

var errLongRow = errors.New("check for an unclosed quote")

// boundRows limits a row to `limit` bytes, so that an unclosed quote cannot cause the whole file to
// be read into memory.
func boundRows(r io.Reader, limit int) *grid.Bounded {
	return grid.NewBounded(r, limit+BufferSize,
		fmt.Errorf("a row is longer than %d bytes; %w", limit, errLongRow))
}
