package readers

import (
	"fmt"
	"io"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/csvwriter"
)

// WriteCSV writes rows in the format that ReadCSV reads: a header and one line per row, with an
// empty field for a missing value. If a row does not match the schema, it writes nothing and
// returns an error with the row's number, counted from 1. It also fails if the schema has a text,
// key or hashed column or a derived sequence, because rows generally do not hold their original
// values.
func WriteCSV(w io.Writer, s *schemas.Schema, rows []schemas.Row) error {
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Kind == schemas.Text || c.Kind == schemas.Key || c.Hashed ||
			schemas.Gathered(c) {
			return fmt.Errorf("write CSV: column %s: text, key, hashed and history columns cannot be "+
				"written as CSV", c.Name)
		}
	}
	for i, row := range rows {
		if err := schemas.CheckRow(s, row); err != nil {
			return fmt.Errorf("write CSV: row %d: %w", i+1, err)
		}
	}
	cw := csvwriter.Verbatim(w)
	fields, places := make([]string, len(s.Columns)), schemas.Places(s)
	for i := range s.Columns {
		fields[i] = s.Columns[i].Name
	}
	if err := cw.Write(fields); err != nil {
		return fmt.Errorf("write CSV: %w", err)
	}
	for _, row := range rows {
		for i := range s.Columns {
			fields[i] = schemas.ToText(&s.Columns[i], row[places[i]:places[i+1]])
		}
		if err := cw.Write(fields); err != nil {
			return fmt.Errorf("write CSV: %w", err)
		}
	}
	cw.Flush()
	if err := cw.Error(); err != nil {
		return fmt.Errorf("write CSV: %w", err)
	}
	return nil
}
