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

// badDateRatio says that a column is still one of dates if one in so many of its values is bad.
const badDateRatio = 20

// keepDateColumn gives a draft without a time column the one that only a few bad values have
// spoilt. Reading the file then names their lines, or leaves them out. It reports whether it has
// found one.
func keepDateColumn(t *cli.Terminal, d *Drafted, from SchemaSource) bool {
	names := slices.Clone(d.Schema.Ignore)
	for _, c := range d.Schema.Columns {
		if c.Kind == schemas.Time {
			return false
		}
		if c.Name != d.Schema.Label && (c.Kind == schemas.Category || c.Hashed ||
			c.Kind == schemas.Text) {
			names = append(names, c.Name)
		}
	}
	for _, name := range names {
		if from.Period != "" && !strings.EqualFold(name, from.Period) {
			continue
		}
		s := withTimeColumn(*d.Schema, name)
		skipped, err := checkDates(d, from.File, s)
		if err != nil || skipped.Rows == d.Skipped.Rows {
			continue
		}
		if skipped.Rows <= d.How.SkipBad {
			PrintSkipped(t, validate.Skipped{Rows: skipped.Rows, First: skipped.First})
		}
		d.Schema = s
		d.Ignored = slices.DeleteFunc(d.Ignored, func(c infer.Ignored) bool { return c.Name == name })
		delete(d.Notes, name)
		return true
	}
	return false
}

// withTimeColumn returns a schema in which a column is the first, and the time column.
func withTimeColumn(s schemas.Schema, name string) *schemas.Schema {
	s.Ignore = slices.DeleteFunc(slices.Clone(s.Ignore), func(n string) bool { return n == name })
	s.Columns = slices.DeleteFunc(slices.Clone(s.Columns),
		func(c schemas.Column) bool { return c.Name == name })
	s.Columns = slices.Insert(s.Columns, 0, schemas.Column{Name: name, Kind: schemas.Time})
	return &s
}

var errNoDates = errors.New("the column has no dates")

// checkDates fails unless nearly all rows have a date in the schema's first column.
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
		if row[0] > 0 && schemas.StoredTime(row[0]).Year() >= 1980 { // smaller numbers are counters
			dates++
		}
		return nil
	})
	if err == nil && 2*dates <= d.Rows {
		err = errNoDates
	}
	return skipped, err
}
