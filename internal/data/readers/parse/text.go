package parse

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// ReadText reads a file of labelled texts and passes every row to the callback. A line of the file
// consists of a label, a tab and a text.
func (p Parser) ReadText(
	r io.Reader, name string, s *schemas.Schema, each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	text := slices.IndexFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Text })
	if text < 0 || len(s.Columns) != 2 {
		return validate.Skipped{}, fmt.Errorf("read %s: a file of labelled texts needs a schema with "+
			"two columns, the label and a text; schema %s has %d", name, s.Name, len(s.Columns))
	}
	f, err := p.OpenLines(r, name, s)
	if err != nil {
		return validate.Skipped{}, err
	}
	if p.scoring != nil {
		return f.readTextInputs(text, each)
	}
	return f.readAll(func() (int, schemas.Row, error) {
		return f.readRow(func(line []byte, row schemas.Row) error {
			return f.parseLabelled(line,
				row, text)
		})
	}, each)
}

// parseLabelled parses a line of the form "label<TAB>text" into row. The last argument is the index
// of the schema's text column.
func (f *LineReader) parseLabelled(line []byte, row schemas.Row, text int) error {
	label, rest, found := bytes.Cut(line, []byte{'\t'})
	if !found {
		return errors.New("there is no tab after the label")
	}
	if err := f.setText(row, f.label, string(label)); err != nil {
		return err
	}
	return f.setText(row, text, string(rest))
}
