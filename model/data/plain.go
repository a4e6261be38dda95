package data

import (
	"encoding/csv"
	"fmt"
	"io"
	"slices"

	core "choir.example/model/internal/data"
)

// Plain converts a file of rows to CSV that every version of choir reads without settings, to pass
// it on to others. It includes the schema's columns that occur in files, and leaves out the same
// bad rows as Read.
func (f Format) Plain(
	r io.Reader, name string, s *Schema, how CSV, w io.Writer,
) (rows int, _ Skipped, err error) {
	inFile := fileSchema(s)
	out := csv.NewWriter(w)
	names := make([]string, len(inFile.Columns))
	for i := range names {
		names[i] = inFile.Columns[i].Name
	}
	if err := out.Write(names); err != nil {
		return 0, Skipped{}, fmt.Errorf("write rows: %w", err)
	}
	places, texts := core.Places(inFile), make([]string, len(names))
	how.texts, how.Growth = &texts, nil
	skipped, err := f.Read(r, name, inFile, how, func(_ int, row Row) error {
		rows++
		for i := range inFile.Columns {
			if c := &inFile.Columns[i]; c.Kind != Text && c.Kind != Key && !c.Hashed {
				texts[i] = core.ToText(c, row[places[i]:places[i+1]])
			}
		}
		return out.Write(texts)
	})
	out.Flush()
	if err == nil {
		err = out.Error()
	}
	return rows, skipped, err
}

// Check reads a file of rows as an import would, but keeps none, and grows no schema.
func (f Format) Check(r io.Reader, name string, s *Schema, how CSV) (Skipped, error) {
	s = fileSchema(s)
	how.Growth = NewGrowth(s)
	return f.Read(r, name, s, how, func(int, Row) error { return nil })
}

// fileSchema returns the schema without columns that are derived from others, which could require
// all rows in memory.
func fileSchema(s *Schema) *Schema {
	in := *s
	in.Columns = slices.DeleteFunc(slices.Clone(s.Columns), func(c Column) bool { return c.Of != "" })
	return &in
}
