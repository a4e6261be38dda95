package readers

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/encoding/csvwriter"
)

// Plain converts a data file to canonical CSV, so that it can be sent elsewhere. Every version of
// choir reads canonical CSV without format options. The output has all of the schema's columns
// except derived ones. Plain skips the invalid rows that Read would skip.
//
// Set `how.Growth` if the output is meant for an import. Plain then accepts values that would
// extend the schema, such as new categories. It does not modify `how.Growth`. If `s.Grow` is also
// set, Plain writes JSON Lines instead of CSV, so that a row can omit a column.
func (f Format) Plain(
	r io.Reader, name string, s *schemas.Schema, how CSV, w io.Writer,
) (rows int, _ validate.Skipped, err error) {
	var names []string
	for _, c := range fileSchema(s).Columns {
		names = append(names, c.Name)
	}
	out := csvwriter.Verbatim(w)
	write := func(texts []string, _ []int) error { return out.Write(texts) }
	if how.Growth != nil && s.Grow {
		write = objectWriter(w, names)
	} else if err := out.Write(names); err != nil {
		return 0, validate.Skipped{}, fmt.Errorf("write rows: %w", err)
	}
	skipped, err := f.Texts(r, name, s, how, func(texts []string, absent []int) error {
		rows++
		return write(texts, absent)
	})
	out.Flush()
	return rows, skipped, cmp.Or(err, out.Error())
}

// Texts reads a data file and passes the fields of every row to the callback, formatted as
// [Format.Plain] would write them. If how.Growth is set, the callback also receives the indexes of
// the columns that the row lacks. Both slices are valid only during the call.
func (f Format) Texts(
	r io.Reader, name string, s *schemas.Schema, how CSV,
	each func(texts []string, absent []int) error,
) (validate.Skipped, error) {
	inFile := fileSchema(s)
	if how.Growth != nil {
		how.Growth = growth.New(inFile)
		inFile = how.Growth.Schema()
	}
	places, texts := schemas.Places(inFile), make([]string, len(inFile.Columns))
	p := NewParser(how)
	p.Texts = &texts
	return f.read(r, name, inFile, p, func(_ int, row schemas.Row) error {
		for i := range inFile.Columns {
			if how.Growth != nil && growth.Lists(how.Growth, i) && schemas.IsMissingWord(texts[i]) {
				// Keep a missing-value marker such as NA as it was written, so that the import can
				// warn about it.
				continue
			}
			c, date := &inFile.Columns[i], ""
			if c.Kind == schemas.Time {
				date = plainDate(texts[i], s, how.Growth != nil)
			}
			if date != "" {
				texts[i] = date
			} else if c.Kind != schemas.Text && c.Kind != schemas.Key && !c.Hashed {
				texts[i] = schemas.ToText(c, row[places[i]:places[i+1]])
			}
		}
		if how.Growth == nil {
			return each(texts, nil)
		}
		return each(texts, how.Growth.Absent())
	})
}

// plainDate formats a time in ISO 8601. It returns "" if a Unix timestamp would do instead. A
// timestamp loses two things that may be needed later:
//
//   - The UTC offset, which determines the local hour if the schema has no time zone.
//   - Whether the time had a zone at all. On import, the table applies its own zone to times that
//     have none.
func plainDate(text string, s *schemas.Schema, forImport bool) string {
	t, err := schemas.ReadTime(text, time.UTC)
	_, offset := t.Zone()
	needed := forImport ||
		schemas.HasParts(s) && (offset != 0 && s.Zone() == "" || schemas.ClockOnly(text))
	switch {
	case err != nil || !needed:
		return ""
	case schemas.Zoneless(text):
		return t.Format("2006-01-02T15:04:05.999999999")
	}
	return t.Format(time.RFC3339Nano)
}

// objectWriter returns a function that writes a row as a line of JSON.
func objectWriter(w io.Writer, names []string) func(texts []string, absent []int) error {
	out, object := json.NewEncoder(w), map[string]string{}
	return func(texts []string, absent []int) error {
		for i, name := range names {
			object[name] = texts[i]
		}
		for _, k := range absent {
			delete(object, names[k])
		}
		return out.Encode(object)
	}
}

// Check validates a data file as an import would, but discards the rows and does not modify the
// schema.
func (f Format) Check(
	r io.Reader, name string, s *schemas.Schema, how CSV,
) (validate.Skipped, error) {
	s = fileSchema(cmp.Or(schemas.ForFiles(s), s))
	how.Growth = growth.New(s)
	return f.Read(r, name, s, how, func(int, schemas.Row) error { return nil })
}

// fileSchema returns a copy of the schema without derived columns. Deriving them could require
// holding all rows in memory.
func fileSchema(s *schemas.Schema) *schemas.Schema {
	in := *s
	in.Columns = slices.DeleteFunc(slices.Clone(s.Columns),
		func(c schemas.Column) bool { return c.Of != "" })
	return &in
}
