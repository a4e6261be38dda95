package parse

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Locator tells a person where a line is. In a folder of Parquet parts, lines count on through all
// parts, so that each names one row. The zero value is for a single file.
type Locator struct{ folder Folder }

func (t *Table) Locator() Locator {
	if t.typed == nil {
		return Locator{}
	}
	return Locator{t.typed.Folder}
}

// Place returns the file that holds a line of the table, and the line in it.
func (t *Table) Place(line int) (name string, own int) { return t.Locator().Place(t.name, line) }

// Place returns the file that holds a line of the file or folder with a name, and the line in it.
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

func (p Locator) badRow(name string, line int, faults []validate.Fault) *validate.BadRow {
	file, own := p.Place(name, line)
	bad := validate.NewBadRow(file, own, faults...)
	if p.folder != nil {
		bad.Part, _ = p.folder.Place(line)
	}
	return bad
}

// sameColumn returns a function that gives all names of one column the same text. Between parts,
// a name may change its case, as in Spark, or become an alias. The schema may be nil.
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

// missingAt returns the schema's columns that the row in a line does not have. A part may lack
// columns of the folder as a file may lack those of a schema that grows.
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
		note := "optional column " + s.Columns[k].Name + " is absent from some parts"
		if !slices.Contains(f.skipped.Notes, note) {
			f.skipped.Notes = append(f.skipped.Notes, note)
		}
	}
	return f.part.lacks, nil
}

// partColumns returns the schema's columns that the folder has and a part with these fields lacks,
// and the part's unknown ones.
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
		case !has[i] && k >= 0 && !(k == f.label && f.fields.config.Unlabelled):
			absent = append(absent, k)
		}
	}
	return absent, unknown
}

// checkRenamedInParts returns an error if a part has an unknown column, and lacks one that other
// parts have. That says more than the columns of the whole folder do.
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

// partRead is the part of a folder that the last row came from.
type partRead struct {
	name  string
	lacks []int // columns of the schema
}
