package parse

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Locator converts a line number to a file name and line for messages. It is needed for a directory
// of Parquet files (parts), whose lines are numbered consecutively across all parts so that each
// number identifies one row. The zero value handles a single file.
type Locator struct{ folder Folder }

func (t *Table) Locator() Locator {
	if t.typed == nil {
		return Locator{}
	}
	return Locator{t.typed.Folder}
}

// Place returns the name of the file that contains a line of the table, and the line number within
// that file.
func (t *Table) Place(line int) (name string, own int) { return t.Locator().Place(t.name, line) }

// Place returns the path of the file that contains a line, and the line number within that file.
// `name` is the path of the input file or directory.
func (p Locator) Place(name string, line int) (file string, own int) {
	if p.folder == nil {
		return name, line
	}
	part, own := p.folder.Place(line)
	if part == "" {
		return name, own
	}
	return strings.TrimRight(name, `/\`) + "/" + part, own
}

func (p Locator) badRow(name string, line int, faults []validate.CellError) *validate.BadRow {
	file, own := p.Place(name, line)
	bad := validate.NewBadRow(file, own, faults...)
	if p.folder != nil {
		bad.Part, _ = p.folder.Place(line)
	}
	return bad
}

// sameColumn returns a function that converts a column name to a canonical form. This is needed
// because Parquet files may name the same column differently. A file may use an alias, or different
// capitalisation, which Spark allows. The schema may be nil.
func sameColumn(s *schemas.Schema) func(name string) string {
	aliases := map[string]string{}
	for k := 0; s != nil && k < len(s.Columns); k++ {
		for _, alias := range s.Columns[k].Aliases {
			aliases[strings.ToLower(alias)] = strings.ToLower(s.Columns[k].Name)
		}
	}
	return func(name string) string {
		name = strings.ToLower(schemas.Composed(strings.TrimSpace(name)))
		return cmp.Or(aliases[name], name)
	}
}

// missingAt returns the schema columns that are absent from the row at line. A file in a Parquet
// directory may lack optional columns that the other files have.
func (f *tableReader) missingAt(line int) ([]int, error) {
	if f.locator.folder == nil {
		return f.missing, nil
	}
	part, _ := f.locator.folder.Place(line)
	if part == f.part.name {
		return f.part.lacks, nil
	}
	s := f.schema
	absent, _ := f.partColumns(f.locator.folder.ColumnsAt(line))
	file, _ := f.table.Place(line)
	f.part = partRead{part, slices.Clone(f.missing)}
	for _, k := range absent {
		if !schemas.IsOptional(s, &s.Columns[k]) {
			return nil, fmt.Errorf("%s: %w", file, validate.MissingColumnError(s, k))
		}
		f.part.lacks = schemas.AppendWithParts(s, f.part.lacks, k)
		note := "optional column " + s.Columns[k].Name + " is absent from some of the Parquet files"
		if !slices.Contains(f.skipped.Notes, note) {
			f.skipped.Notes = append(f.skipped.Notes, note)
		}
	}
	return f.part.lacks, nil
}

// partColumns compares the columns of one Parquet file with those of all files in its directory.
// The argument holds the indices of the file's columns. There are two results:
//
//   - absent: the schema columns that this file lacks although other files have them
//   - unknown: the file's columns that are not in the schema
func (f *tableReader) partColumns(fields []int) (absent []int, unknown []string) {
	s, has := f.schema, make([]bool, len(f.columns))
	for _, field := range fields {
		has[field] = true
	}
	for i, k := range f.columns {
		name := f.table.Header[i]
		switch {
		case has[i] && k < 0 && i != f.image && name != "" && schemas.FieldIndex(s, name) < 0 &&
			!slices.Contains(s.Ignore, name):
			unknown = append(unknown, name)
		case !has[i] && k >= 0 && !(k == f.label && f.fields.config.Unlabelled &&
			!s.Columns[k].Filled): // an absent cell would be read as false
			absent = append(absent, k)
		}
	}
	return absent, unknown
}

// checkRenamedInParts looks for a renamed column in a directory of Parquet files. It returns an
// error if one file both has an unknown column and lacks a column that other files have. Checking
// only the union of all files' columns would miss this.
func (f *tableReader) checkRenamedInParts() error {
	if f.locator.folder == nil {
		return nil
	}
	for _, line := range f.locator.folder.FirstLines() {
		absent, unknown := f.partColumns(f.locator.folder.ColumnsAt(line))
		if len(absent) > 0 && len(unknown) > 0 {
			file, _ := f.table.Place(line)
			return fmt.Errorf("%s: %w", file,
				validate.RenamedColumnsError(f.schema, absent, unknown, nil))
		}
	}
	return nil
}

// partRead describes the Parquet file from which the most recent row was read.
type partRead struct {
	name  string
	lacks []int // indexes of the schema columns that the file lacks
}
