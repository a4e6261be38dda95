package readers

import (
	"fmt"
	"io"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// Column reads a single column of a file with the default format options. See ColumnOf.
func (f Format) Column(
	r io.Reader, name string, s *schemas.Schema, column string,
	each func(line int, text string) error,
) error {
	return f.ColumnOf(r, name, s, CSV{}, column, each)
}

// ColumnOf reads a single column of a file. For every row, it passes the callback the row's first
// line number and the column's text, which is empty for a missing value. The column may be in the
// schema or in the schema's Ignore list. ColumnOf is meant for columns that are not features, such
// as the column that identifies the row owner. Other columns are not validated.
func (f Format) ColumnOf(
	r io.Reader, name string, s *schemas.Schema, how CSV, column string,
	each func(line int, text string) error,
) error {
	if table := schemas.ForFiles(s); table != nil {
		s = table
	}
	f, r = f.Detect(r)
	switch f {
	case FormatCSV:
		return NewParser(how).ReadTableColumn(r, name, s, column, each)
	case FormatJSONL:
		return NewParser(how).ReadJSONColumn(r, name, s, column, each)
	}
	return noColumns(column, name, f)
}

func noColumns(column, name string, f Format) error {
	err := fmt.Errorf("read column %q of %s: format %q has no named columns; expected csv or jsonl",
		column, name, f)
	return usererr.WithKind(err, ErrNoColumn)
}
