package parse

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
)

// bareQuotes hides quotation marks inside unquoted fields, as in 12" pizza, from encoding/csv,
// which refuses them. Its option LazyQuotes would also let a quote that is never closed swallow the
// rest of the file without an error.
type bareQuotes struct {
	r     io.Reader
	comma byte
	last  byte // of the previous read
	state quoteState
	found bool // whether any were hidden
}

type quoteState int

const (
	unquoted quoteState = iota
	quoted
	closed    // right after a quote in a quoted field
	malformed // after text behind a closing quote; encoding/csv goes on with the next line
)

// hiddenQuote is a byte that UTF-8 does not use.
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

var errLongRow = errors.New("is there a quote that nothing closes?")

// limitedReader returns an error if a row takes more than so many bytes, so that a quote which is
// never closed does not read the whole file into memory.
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
		return 0, fmt.Errorf("a row of more than %d bytes; %w", l.limit, errLongRow)
	}
	n, err := l.r.Read(b[:min(len(b), l.left)])
	l.left -= n
	return n, err
}
