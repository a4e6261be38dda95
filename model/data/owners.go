package data

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/rowfilter"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// Column is ColumnOf with the zero CSV.
func (f Format) Column(
	r io.Reader, name string, s *Schema, column string, each func(line int, text string) error,
) error {
	return f.ColumnOf(r, name, s, CSV{}, column, each)
}

// ColumnOf calls each for every row of a file, with the line on which it starts and the text of one
// column, which may be in the schema or in its Ignore. It is for columns that are not features, for
// example one that says to whom a row belongs. A missing value is an empty text. The other columns
// are not checked.
func (f Format) ColumnOf(
	r io.Reader, name string, s *Schema, how CSV, column string,
	each func(line int, text string) error,
) error {
	if table := schemas.ForFiles(s); table != nil {
		s = table
	}
	f, r = f.detected(r)
	switch f {
	case FormatCSV:
		return csvColumn(r, name, s, how, column, each)
	case FormatJSONL:
		return jsonColumn(r, name, s, how, column, each)
	}
	return noColumns(column, name, f)
}

func noColumns(column, name string, f Format) error {
	err := fmt.Errorf("read column %q of %s: a file of format %q has none, want csv or jsonl",
		column, name, f)
	return usererr.WithKind(err, rowfilter.ErrNoColumn)
}

// namesOf returns the names that a column may have in a file. It need not be the schema's.
func namesOf(s *Schema, column string) []string {
	names := []string{column, schemas.Composed(column)}
	if k := schemas.FieldIndex(s, column); k >= 0 {
		names = append(append(names, s.Columns[k].Name), s.Columns[k].Aliases...)
	}
	return names
}

func csvColumn(
	r io.Reader, name string, s *Schema, how CSV, column string,
	each func(line int, text string) error,
) error {
	how.wanted = column
	f, err := how.open(r, name, s)
	if err != nil {
		return err
	}
	defer f.table.close()
	at, err := f.fieldOf(column)
	if err != nil {
		return err
	}
	for {
		line, fields, err := f.table.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if bad := (*BadRow)(nil); errors.As(err, &bad) && how.SkipBad > 0 {
			continue // counted by the reader of the rows
		}
		if err != nil {
			return err
		}
		if err := each(line, fieldText(fields[at])); err != nil {
			return fmt.Errorf("%s:%d: %w", name, line, err)
		}
	}
}

// fieldOf returns the position of a column in the header.
func (f *csvFile) fieldOf(column string) (int, error) {
	names, header := namesOf(f.schema, column), f.table.header
	at := slices.IndexFunc(header, func(h string) bool { return slices.Contains(names, h) })
	if at < 0 {
		at = slices.IndexFunc(header, func(h string) bool { return strings.EqualFold(h, column) })
	}
	if at < 0 {
		return 0, usererr.WithKind(fmt.Errorf("%s:%d: there is no column %s among %s", f.name, f.table.last,
			schemas.Quoted(column), strings.Join(header, ", ")), rowfilter.ErrNoColumn)
	}
	return at, nil
}

// memberText returns the value that an object has under one of a column's names.
func memberText(object map[string]any, names []string) (text string) {
	for _, key := range names {
		if v := object[key]; v != nil {
			text = schemas.Composed(fmt.Sprint(v))
		}
	}
	return text
}

func jsonColumn(
	r io.Reader, name string, s *Schema, how CSV, column string,
	each func(line int, text string) error,
) error {
	f, err := how.openLines(r, name, s)
	if err != nil {
		return err
	}
	names := namesOf(s, column)
	for {
		line, err := f.full()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var object map[string]any
		if err = json.Unmarshal(line, &object); err != nil && how.SkipBad > 0 {
			continue
		}
		if err == nil {
			err = each(f.line, memberText(object, names))
		}
		if err != nil {
			return fmt.Errorf("%s:%d: %w", name, f.line, err)
		}
	}
}
