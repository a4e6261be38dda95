package parse

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"

	"choir.example/internal/data/readers/grid"
)

// jsonArray streams the objects of a file that consists of one JSON array. It also handles a file
// that consists of a single multi-line object.
type jsonArray struct {
	d      *jsontext.Decoder
	lines  *lineCounter
	source *grid.Bounded
	limit  int // maximum size of an element in bytes
	began  bool
	single bool
}

var errLongElement = errors.New("each element of the array must be one row; extract nested rows " +
	"first, as in jq -c '.[].events[]'")

func newJSONArray(text io.Reader, limit int, single bool) *jsonArray {
	source := grid.NewBounded(text, limit+BufferSize, errLongElement)
	lines := &lineCounter{r: source}
	return &jsonArray{d: newTextDecoder(lines), lines: lines, source: source, limit: limit,
		began: single, single: single}
}

// openArray returns a jsonArray for text, or nil if text is neither an array nor a single
// multi-line object.
func openArray(text *bufio.Reader, limit int) *jsonArray {
	head, _ := text.Peek(BufferSize)
	for _, b := range head {
		switch b {
		case ' ', '\t', '\r', '\n':
			continue
		case '[':
			return newJSONArray(text, limit, false)
		case '{':
			// Treat the file as a single multi-line object only if all of it is valid JSON.
			// Otherwise read it as JSON Lines, so that a truncated first line is just one invalid
			// row.
			whole := bytes.TrimSpace(head)
			if len(head) < BufferSize && bytes.ContainsRune(whole, '\n') && json.Valid(whole) {
				return newJSONArray(text, limit, true)
			}
		}
		return nil
	}
	return nil
}

// next returns the next object and the line on which it ends.
func (a *jsonArray) next(name string) (line int, object []byte, err error) {
	a.source.NextRecord()
	if !a.began {
		_, err = a.d.ReadToken() // consume the array's opening bracket
		a.began = true
	}
	var text []byte
	if a.single && a.d.InputOffset() > 0 {
		return a.end(name)
	}
	if err == nil && a.d.PeekKind() == ']' {
		if _, err = a.d.ReadToken(); err == nil {
			return a.end(name)
		}
	}
	if err == nil {
		text, err = a.d.ReadValue()
	}
	line = a.lines.at(a.d.InputOffset())
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return line, nil, fmt.Errorf("%s:%d: the JSON array is truncated; its closing bracket is missing",
			name, line)
	}
	if errors.Is(err, errLongElement) || len(text) > a.limit {
		return line, nil, fmt.Errorf("%s:%d: the object is longer than %d bytes; %w", name, line, a.limit,
			errLongElement)
	}
	if err != nil {
		return line, nil, fmt.Errorf("%s:%d: invalid JSON: %w", name, line,
			cmp.Or(errors.Unwrap(err), err))
	}
	return line, bytes.Clone(text), nil
}

// end returns an error if anything but white space follows the array.
func (a *jsonArray) end(name string) (line int, object []byte, err error) {
	if _, err := a.d.ReadToken(); errors.Is(err, io.EOF) {
		return 0, nil, io.EOF
	}
	line = a.lines.at(a.d.InputOffset())
	return line, nil, fmt.Errorf("%s:%d: unexpected text after the end of the array", name, line)
}

// lineCounter is a reader that records the offsets of line endings, so that a byte offset can be
// converted to a line number. Simply counting lines would not work, because the JSON decoder reads
// ahead.
type lineCounter struct {
	r    io.Reader
	read int64
	// byte offsets of the line endings that are not yet included in the `lines` count
	ends  []int64
	lines int // number of line endings before the most recently queried offset
}

func (l *lineCounter) Read(b []byte) (int, error) {
	n, err := l.r.Read(b)
	for i, x := range b[:n] {
		if x == '\n' {
			l.ends = append(l.ends, l.read+int64(i))
		}
	}
	l.read += int64(n)
	return n, err
}

// at returns the line number of a byte offset. Offsets must not decrease between calls.
func (l *lineCounter) at(offset int64) int {
	passed := 0
	for passed < len(l.ends) && l.ends[passed] < offset {
		passed++
	}
	l.ends = append(l.ends[:0], l.ends[passed:]...)
	l.lines += passed
	return l.lines + 1
}
