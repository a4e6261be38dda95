package parse

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
)

// bareQuotes is a reader that hides stray quotation marks from encoding/csv. That package rejects a
// quotation mark in an unquoted field, as in 12" pizza. Its LazyQuotes option is not used, because
// the option also lets an unclosed quote silently consume the rest of the file.
type bareQuotes struct {
	r     io.Reader
	comma byte
	last  byte // the previous byte
	state quoteState
	found bool // true once a quotation mark has been replaced with hiddenQuote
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

func newBareQuotes(r io.Reader, comma rune) *bareQuotes {
	return &bareQuotes{r: r, comma: byte(comma), last: '\n'}
}

func (q *bareQuotes) Read(b []byte) (int, error) {
	n, err := q.r.Read(b)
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
		q.step(&b[i])
	}
	if n > 0 {
		q.last = b[n-1]
	}
	return n, err
}

func (q *bareQuotes) step(b *byte) {
	switch {
	case q.state == quoted:
		q.state = closed
	case q.state == unquoted && (q.last == q.comma || q.last == '\n'), q.state == closed && *b == '"':
		q.state = quoted
	case q.state == unquoted:
		*b, q.found = hiddenQuote[0], true
	case *b == '\n', q.state == closed && *b == q.comma:
		q.state = unquoted
	default:
		q.state = malformed
	}
}

// restore puts the quotation marks back into fields.
func (q *bareQuotes) restore(fields []string) {
	for i := 0; q.found && i < len(fields); i++ {
		fields[i] = strings.ReplaceAll(fields[i], hiddenQuote, `"`)
	}
}

var errLongRow = errors.New("check for an unclosed quote")

// limitedReader returns an error if a row is longer than `limit` bytes, so that an unclosed quote
// cannot cause the whole file to be read into memory.
type limitedReader struct {
	r           io.Reader
	limit, left int
}

func newLimit(r io.Reader, limit int) *limitedReader {
	return &limitedReader{r, limit, limit + BufferSize}
}

func (l *limitedReader) reset() { l.left = l.limit + BufferSize }

func (l *limitedReader) Read(b []byte) (int, error) {
	if l.left <= 0 {
		return 0, fmt.Errorf("a row is longer than %d bytes; %w", l.limit, errLongRow)
	}
	n, err := l.r.Read(b[:min(len(b), l.left)])
	l.left -= n
	return n, err
}
