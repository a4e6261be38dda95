package rowsfile

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// badDateRatio sets the tolerance for invalid dates: a column still counts as a date column if at
// most 1 in badDateRatio of its values is invalid.
const badDateRatio = 20

// keepDateColumn adds a time column to an inferred schema that has none. Schema inference does not
// recognise a date column that contains a few invalid values, so keepDateColumn looks for such a
// column. The rows with invalid dates are reported or skipped later, when the file is read.
func keepDateColumn(t *cli.Terminal, d *Drafted, from SchemaSource) {
	names := slices.Clone(d.Schema.Ignore)
	for _, c := range d.Schema.Columns {
		if c.Kind == schemas.Time {
			return
		}
		if c.Name != d.Schema.Label && (c.Kind == schemas.Category || c.Hashed ||
			c.Kind == schemas.Text || schemas.IsOnlyKey(&c)) {
			names = append(names, c.Name)
		}
	}
	for _, name := range names {
		if !strings.EqualFold(name, from.Time) && (from.Time != "" || infer.NamesBackgroundDate(name)) {
			continue
		}
		s := withTimeColumn(*d.Schema, name)
		// As a counter, so that ids are not taken for serial dates.
		skipped, err := checkDates(d, from.File, schemas.WithCounter(s))
		if err != nil || skipped.Rows == d.Skipped.Rows {
			continue
		}
		if skipped.Rows <= d.How.SkipBad {
			PrintSkipped(t, validate.Skipped{Rows: skipped.Rows, First: skipped.First})
		}
		d.Schema = s
		d.Ignored = slices.DeleteFunc(d.Ignored, func(c infer.Ignored) bool { return c.Name == name })
		delete(d.Notes, name)
		return
	}
}

// withTimeColumn returns a copy of s in which the named column is the time column and comes first.
func withTimeColumn(s schemas.Schema, name string) *schemas.Schema {
	k := schemas.ColumnIndex(&s, name)
	when := schemas.Column{Name: name, Kind: schemas.Time, Key: k >= 0 && s.Columns[k].Key}
	s.Ignore = slices.DeleteFunc(slices.Clone(s.Ignore), func(n string) bool { return n == name })
	s.Columns = slices.DeleteFunc(slices.Clone(s.Columns),
		func(c schemas.Column) bool { return c.Name == name })
	s.Columns = slices.Insert(s.Columns, 0, when)
	return &s
}

var errNoDates = errors.New("the column has no dates")

// checkDates returns an error unless nearly all rows have a date in the schema's first column.
func checkDates(d *Drafted, path string, s *schemas.Schema) (skipped validate.Skipped, err error) {
	format, how, err := readers.Configure(d.Read)
	if err != nil {
		return skipped, err
	}
	file, err := OpenTable(path)
	if err != nil {
		return skipped, err
	}
	defer file.Close()
	few, dates := 1+d.Rows/badDateRatio, 0
	how.SkipBad = d.Skipped.Rows + few
	skipped, err = format.Read(file, filepath.Base(path), s, how, func(_ int, row schemas.Row) error {
		// A number that would be a date before 1980 is probably a counter, not a timestamp.
		if row[0] > 0 && schemas.StoredTime(row[0]).Year() >= 1980 {
			dates++
		}
		return nil
	})
	if err == nil && 2*dates <= d.Rows {
		err = errNoDates
	}
	return skipped, err
}
