package readers

import (
	"fmt"
	"io"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// Column is ColumnOf with the zero CSV.
func (f Format) Column(
	r io.Reader, name string, s *schemas.Schema, column string,
	each func(line int, text string) error,
) error {
	return f.ColumnOf(r, name, s, CSV{}, column, each)
}

// ColumnOf calls each for every row of a file, with the line on which it starts and the text of one
// column, which may be in the schema or in its Ignore. It is for columns that are not features, for
// example one that says to whom a row belongs. A missing value is an empty text. The other columns
// are not checked.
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
	err := fmt.Errorf("read column %q of %s: a file of format %q has none, want csv or jsonl",
		column, name, f)
	return usererr.WithKind(err, ErrNoColumn)
}
