package parse

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// ReadTable calls each for every row of a CSV file, a Parquet file or a workbook.
func (c Parser) ReadTable(
	r io.Reader, name string, s *schemas.Schema, each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	if c.Filter != nil {
		c.wanted = c.Filter.Column
	}
	f, err := c.open(r, name, s)
	if err != nil {
		return validate.Skipped{}, err
	}
	defer f.table.Close()
	if c.Filter != nil {
		if f.filtered, err = f.fieldOf(c.Filter.Column); err != nil {
			return validate.Skipped{}, usererr.WithKind(err, validate.ErrMissingColumn)
		}
	}
	return f.rows(f.next, each)
}

// csvFile is a CSV file after its header.
type csvFile struct {
	reading
	image int   // the field with the row's image; -1 if there is none
	lacks []int // the optional columns of the schema that it does not have
	part  partRead

	filtered int // the field that CSV.Filter looks at
}

func (c Parser) open(r io.Reader, name string, s *schemas.Schema) (*csvFile, error) {
	t, err := c.OpenTable(r, name, s)
	if err != nil {
		return nil, err
	}
	f := &csvFile{reading: newReading(name, s, c)}
	f.table, f.parts = t, t.Locator()
	// spreadsheets use ; if numbers have a decimal comma, and may then put points between thousands
	f.fields.doubting = t.Separator == ';'
	respell(t.Header, s)
	err = f.match(t.Header)
	if err == nil || errors.Is(err, validate.ErrUnknownColumn) {
		if err := f.renamedInPart(); err != nil {
			t.Close()
			return nil, err
		}
	}
	if err != nil {
		t.Close()
		if err := t.headless(s); err != nil {
			return nil, err
		}
		for _, name := range t.Header {
			if schemas.FieldIndex(s, name) < 0 {
				err = cmp.Or(CheckName(name), err)
			}
		}
		return nil, fmt.Errorf("%s:%d: %w", name, t.Line, err)
	}
	f.leaveUnread()
	f.examine()
	f.describe()
	f.watch.Line = &t.Line
	return f, nil
}

// next reads one row. After a BadRow the file can be read further; any other error is final.
func (f *csvFile) next() (line int, row schemas.Row, err error) {
	line, texts, err := f.nextSelected()
	if err != nil {
		return line, nil, err
	}
	row = f.empty()
	if f.absent, err = f.lacksAt(line); err != nil {
		return line, nil, err
	}
	for _, k := range f.absent {
		if f.schema.Columns[k].Of == "" {
			f.watch.Absent(k)
			_ = f.setText(row, k, "") // the column is optional
		}
	}
	for i, text := range texts {
		if k := f.columns[i]; k >= 0 {
			err = f.setText(row, k, text)
		} else if i == f.image {
			err = f.setImage(row, text)
		}
		if err != nil {
			break
		}
	}
	if err = f.bad(line, err); err != nil {
		f.table.leaveOut()
	}
	return line, row, f.table.blameHeader(f.table.blameFormula(err, f.columns))
}

const (
	BufferSize = 1 << 16
	maxRow     = grid.MaxRow
)

var errLongRow = errors.New("is there a quote that nothing closes?")

// limitedReader returns an error if a row takes more than so many bytes, so that a quote which is
// never closed does not read the whole file into memory.
type limitedReader struct {
	r          io.Reader
	most, left int
}

func newLimit(r io.Reader, most int) *limitedReader {
	return &limitedReader{r, most, most + BufferSize}
}

func (l *limitedReader) reset() { l.left = l.most + BufferSize }

func (l *limitedReader) Read(b []byte) (int, error) {
	if l.left <= 0 {
		return 0, fmt.Errorf("a row of more than %d bytes; %w", l.most, errLongRow)
	}
	n, err := l.r.Read(b[:min(len(b), l.left)])
	l.left -= n
	return n, err
}
