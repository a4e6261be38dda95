package parse

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// ReadTableColumn reads one column of a CSV file, Parquet file or workbook. It passes the column's
// text in every row to the callback.
func (p Parser) ReadTableColumn(
	r io.Reader, name string, s *schemas.Schema, column string,
	each func(line int, text string) error,
) error {
	p.extraColumn = column
	f, err := p.openTableReader(r, name, s)
	if err != nil {
		return err
	}
	defer f.table.Close()
	at, err := f.fieldOf(column)
	if err != nil {
		return err
	}
	for {
		line, fields, err := f.nextLine()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if p.passesOver(err) {
			continue
		}
		if err != nil {
			return err
		}
		if err := each(line, fieldText(fields[at])); err != nil {
			return fmt.Errorf("%s:%d: %w", name, line, err)
		}
	}
}

// passesOver reports whether the reader of a single column skips a line with this error. Such lines
// are counted in the separate pass that reads all columns.
func (p Parser) passesOver(err error) bool {
	return errors.Is(err, errHeadless) || err != nil && !isFatal(err) && p.SkipBad > 0
}

// fieldOf returns the position of a column in the header.
func (f *tableReader) fieldOf(column string) (int, error) {
	names, header := schemas.NamesOf(f.schema, column), f.table.Header
	at := slices.IndexFunc(header, func(h string) bool { return slices.Contains(names, h) })
	if at < 0 {
		at = slices.IndexFunc(header, func(h string) bool { return strings.EqualFold(h, column) })
	}
	if at < 0 {
		return 0, usererr.WithKind(fmt.Errorf("%s:%d: there is no column %s; the file has %s", f.name,
			f.table.Line, schemas.Quoted(column), strings.Join(header, ", ")), ErrNoColumn)
	}
	return at, nil
}

// memberText returns the text of a column in a JSON object. `names` holds the column's name and its
// aliases.
func memberText(object map[string]any, names []string) (text string) {
	for _, key := range names {
		if v := object[key]; v != nil {
			text = schemas.Composed(fmt.Sprint(v))
		}
	}
	return text
}

// ReadJSONColumn reads one column of a JSON file. It passes the column's text in every object to
// the callback.
func (p Parser) ReadJSONColumn(
	r io.Reader, name string, s *schemas.Schema, column string,
	each func(line int, text string) error,
) error {
	f, err := p.OpenLines(r, name, s)
	if err != nil {
		return err
	}
	names := schemas.NamesOf(s, column)
	for {
		line, err := f.nextLine()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if p.passesOver(err) {
			continue
		}
		if err != nil {
			return err
		}
		var object map[string]any
		if err = json.Unmarshal(line, &object); err != nil && p.SkipBad > 0 {
			continue
		}
		if err == nil {
			err = each(f.Line, memberText(object, names))
		}
		if err != nil {
			return fmt.Errorf("%s:%d: %w", name, f.Line, err)
		}
	}
}
