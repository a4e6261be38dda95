package parse

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// LineReader reads rows from a line-oriented file: JSON or labelled texts.
type LineReader struct {
	rowReader
	r        *bufio.Reader
	Line     int
	limit    int          // maximum line length in bytes
	text     []byte       // the current line or object, with its inherited members
	long     []byte       // holds a line that is longer than the buffer of r
	array    *jsonArray   // non-nil if the file is a JSON array rather than JSON Lines
	flat     []jsonMember // the members of the current object
	everSeen []bool       // for each column, whether any JSON object so far contained it
	given    []bool       // for each column, whether the current JSON object contains it
	objects  int          // number of objects read so far

	hasJoins bool           // whether a column sets TimeOfDay
	image    string         // the JSON key that holds a row's whole image, if the schema has one
	columnOf map[string]int // column indexes by name, and by the aliases seen so far
}

func (p Parser) OpenLines(r io.Reader, name string, s *schemas.Schema) (*LineReader, error) {
	text, err := p.OpenText(r, name)
	if err != nil {
		return nil, err
	}
	f := &LineReader{rowReader: newRowReader(name, s, p), r: text, limit: rowLimit(s),
		array: openArray(text, rowLimit(s)), image: s.ImageInput(),
		columnOf: make(map[string]int, len(s.Columns))}
	f.source = f
	f.hasJoins = schemas.TimesOfDay(s) != nil
	f.checker.Line = &f.Line
	f.identifiers = newIdentifierReader(&f.fields, nil)
	for k := range s.Columns {
		f.columnOf[s.Columns[k].Name] = k
	}
	return f, nil
}

var errNotUTF8 = usererr.WithKind(errors.New("the line is not valid UTF-8"), validate.ErrEncoding)

// readRow parses the next line. Reading can continue after a validate.BadRow error, but not after
// any other error.
func (f *LineReader) readRow(
	parse func(line []byte, row schemas.Row) error,
) (int, schemas.Row, error) {
	text, err := f.nextSelected()
	if err != nil {
		return f.Line, nil, err
	}
	row := f.newRow()
	if !utf8.Valid(text) {
		err = errNotUTF8
	} else {
		err = parse(text, row)
	}
	if err == nil {
		if err = f.finishRow(row); errors.Is(err, errNoKey) {
			err = f.addAliasHint(err, schemas.ColumnIndex(f.schema, f.lacksKey))
		}
	}
	return f.Line, row, f.badRow(f.Line, err)
}

// NextRecord returns the next line that is not blank, or the next object of an array.
func (f *LineReader) NextRecord() (text []byte, err error) {
	if f.array != nil {
		f.Line, text, err = f.array.next(f.name)
		return text, err
	}
	for {
		if text, err = f.readLine(); err != nil || len(bytes.TrimSpace(text)) > 0 {
			return text, err
		}
	}
}

// readLine returns the next line without its line ending. The result is valid until the next call.
func (f *LineReader) readLine() ([]byte, error) {
	f.Line++
	f.long = f.long[:0]
	for {
		part, err := f.r.ReadSlice('\n')
		if len(f.long)+len(part) > f.limit {
			return nil, fmt.Errorf("%s:%d: the line is longer than %d bytes", f.name, f.Line, f.limit)
		}
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			f.long = append(f.long, part...)
			continue
		case errors.Is(err, io.EOF) && len(f.long)+len(part) == 0:
			return nil, io.EOF
		case err != nil && !errors.Is(err, io.EOF):
			return nil, fmt.Errorf("read %s: %w", f.name, err)
		}
		if len(f.long) > 0 {
			f.long = append(f.long, part...)
			part = f.long
		}
		return bytes.TrimSuffix(bytes.TrimSuffix(part, []byte{'\n'}), []byte{'\r'}), nil
	}
}
