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
	for i, text := range texts {
		if k := f.columns[i]; k >= 0 {
			if f.schema.Columns[k].Search && f.marksNoSearch(text) {
				text = ""
			}
			err = f.setText(row, k, text)
		} else if i == f.image {
			err = f.setImage(row, text)
		}
		if err != nil {
			break
		}
	}
	if err == nil {
		err = f.finishRow(row)
	}
	if err = f.badRow(line, err); err != nil {
		f.table.discardRow()
	}
	return line, row, f.table.addHeaderHint(f.table.addFormulaHint(err, f.columns))
}

const (
	BufferSize = 1 << 16
	maxRow     = grid.MaxRow
)
