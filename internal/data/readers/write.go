package readers

import (
	"encoding/csv"
	"fmt"
	"io"

	"choir.example/internal/data/schemas"
)

// WriteCSV writes rows in the form that ReadCSV reads: a header and one line for each row. A
// missing value is an empty field. If a row does not fit the schema, it returns an error with the
// row's number, from 1, and writes nothing. The same happens for schemas whose rows do not contain
// the original values of a file, because of a text or a gathered sequence.
func WriteCSV(w io.Writer, s *schemas.Schema, rows []schemas.Row) error {
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Kind == schemas.Text || c.Kind == schemas.Key || c.Hashed ||
			schemas.Gathered(c) {
			return fmt.Errorf("write CSV: column %s: its rows hold ids and not what they come from", c.Name)
		}
	}
	for i, row := range rows {
		if err := schemas.CheckRow(s, row); err != nil {
			return fmt.Errorf("write CSV: row %d: %w", i+1, err)
		}
	}
	cw := csv.NewWriter(w)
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
