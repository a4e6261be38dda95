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

// ReadTable passes every row of a CSV file, a Parquet file or a workbook to the callback.
func (p Parser) ReadTable(
	r io.Reader, name string, s *schemas.Schema, each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	if p.Filter != nil {
		p.extraColumn = p.Filter.Column
	}
	f, err := p.openTableReader(r, name, s)
	if err != nil {
		return validate.Skipped{}, err
	}
	defer f.table.Close()
	if p.Filter != nil {
		if f.filterField, err = f.fieldOf(p.Filter.Column); err != nil {
			return validate.Skipped{}, usererr.WithKind(err, validate.ErrMissingColumn)
		}
	}
	f.keepNumbersTyped()
	return f.readAll(f.readRow, each)
}

// tableReader reads the rows of a CSV file, Parquet file or workbook whose header has been matched
// to a schema.
type tableReader struct {
	rowReader
	image   int   // index of the field with the row's image; -1 if there is none
	missing []int // indexes of the schema's optional columns that the file lacks
	part    partRead

	texts []string // the fields of the current line; nil if it cannot be split

	shortcuts []shortcut // one for each field

	joins []timeJoin

	filterField int // index of the field that Config.Filter tests

	groupField      int   // index of the field with the row's group, or -1; set only if columns inherit
	inheritedFields []int // index of the field for each element of inheritance.columns
}

func (p Parser) openTableReader(r io.Reader, name string, s *schemas.Schema) (*tableReader, error) {
	t, err := p.OpenTable(r, name, s)
	if err != nil {
		return nil, err
	}
	if err := t.share(p.Shared); err != nil {
		t.Close()
		return nil, err
	}
	f := &tableReader{rowReader: newRowReader(name, s, p)}
	f.source = f
	f.table, f.locator = t, t.Locator()
	// A semicolon between fields suggests a locale with a decimal comma. In such locales, a point
	// in a number may be a thousands separator.
	f.fields.pointsMayGroup = t.Separator == ';'
	normalizeCase(t.Header, s)
	err = f.matchHeader(t.Header)
	if err == nil || errors.Is(err, validate.ErrUnknownColumn) {
		if err := f.checkRenamedInParts(); err != nil {
			t.Close()
			return nil, err
		}
	}
	if err != nil {
		t.Close()
		if err := t.checkHeaderMissing(s); err != nil {
			return nil, err
		}
		for _, name := range t.Header {
			if schemas.FieldIndex(s, name) < 0 {
				err = cmp.Or(CheckName(name), err)
			}
		}
		const twoNames = 4
		if headerScore(t.Header, s) < twoNames { // the line may be a row
			err = hideCells(s, err)
		}
		return nil, fmt.Errorf("%s:%d: %w", name, t.Line, err)
	}
	if err := f.findInherited(); err != nil {
		t.Close()
		return nil, err
	}
	f.joins = findTimeJoins(s, t.Header)
	f.skipUnread()
	f.findTimeFields()
	f.sniff()
	f.findShortcuts()
	f.setLayout()
	f.identifiers = newIdentifierReader(&f.fields, t)
	f.checker.Line = &t.Line
	return f, nil
}

// readRow reads one row. Reading can continue after a validate.BadRow error, but not after any
// other error.
func (f *tableReader) readRow() (line int, row schemas.Row, err error) {
	line, texts, err := f.nextSelected()
	if err != nil {
		return line, nil, err
	}
	row = f.newRow()
	if f.absent, err = f.missingAt(line); err != nil {
		return line, nil, err
	}
	for _, k := range f.absent {
		if f.schema.Columns[k].Of == "" {
			f.checker.Absent(k)
			// Treat the absent column as an empty field. This cannot fail, because only optional
			// columns may be absent.
			_ = f.setText(row, k, "")
		}
	}
	if err = f.setFields(row, texts); err == nil {
		err = f.finishRow(row)
	}
	if err = f.badRow(line, err); err != nil {
		f.table.discardRow()
	}
	return line, row, f.table.addHeaderHint(f.table.addFormulaHint(err, f.columns))
}

// setFields reads the fields of a line into a row, up to the first error.
func (f *tableReader) setFields(row schemas.Row, texts []string) error {
	values := f.table.values
	for i, text := range texts {
		s := &f.shortcuts[i]
		switch {
		case s.kind == numberShortcut && f.setNumber(row, s, text, values[i]):
		case s.kind == wordShortcut && f.setWord(row, s, text):
		case s.kind == idShortcut && f.setID(row, s, text):
		default:
			if err := f.setField(row, i, validate.Printed(text, values[i])); err != nil {
				return err
			}
		}
	}
	return nil
}

// setField reads any cell of field i.
func (f *tableReader) setField(row schemas.Row, i int, text string) error {
	k := f.columns[i]
	switch {
	case k < 0 && i == f.image:
		return f.setImage(row, text)
	case k < 0:
		return nil
	case f.schema.Columns[k].Search && f.marksNoSearch(text):
		text = ""
	}
	faults := len(f.faults)
	err := f.setText(row, k, text)
	if s := &f.shortcuts[i]; s.kind == wordShortcut && err == nil && len(f.faults) == faults {
		s.learnWord(row, text)
	}
	return err
}

const (
	BufferSize = 1 << 16
	maxRow     = grid.MaxRow
)
