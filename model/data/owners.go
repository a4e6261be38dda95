package data

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	core "choir.example/model/internal/data"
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
	if table := core.ForFiles(s); table != nil {
		s = table
	}
	f, r = f.detected(r)
	switch f {
	case FormatCSV:
		return csvColumn(r, name, s, how, column, each)
	case FormatJSONL:
		return jsonColumn(r, name, s, how, column, each)
	}
	return fmt.Errorf("read column %q of %s: a file of format %q has none, want csv or jsonl",
		column, name, f)
}

// namesOf returns the names that a column may have in a file. It need not be the schema's.
func namesOf(s *Schema, column string) []string {
	names := []string{column, core.Composed(column)}
	if k := core.FieldIndex(s, column); k >= 0 {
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
	names := namesOf(s, column)
	at := slices.IndexFunc(f.table.header, func(h string) bool { return slices.Contains(names, h) })
	if at < 0 {
		at = slices.IndexFunc(f.table.header, func(h string) bool { return strings.EqualFold(h, column) })
	}
	if at < 0 {
		return fmt.Errorf("%s:%d: there is no column %s among %s", name, f.table.last,
			core.Quoted(column), strings.Join(f.table.header, ", "))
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
		if err := each(line, core.Composed(strings.TrimSpace(fields[at]))); err != nil {
			return fmt.Errorf("%s:%d: %w", name, line, err)
		}
	}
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
			text := ""
			for _, key := range names {
				if v := object[key]; v != nil {
					text = core.Composed(fmt.Sprint(v))
				}
			}
			err = each(f.line, text)
		}
		if err != nil {
			return fmt.Errorf("%s:%d: %w", name, f.line, err)
		}
	}
}
