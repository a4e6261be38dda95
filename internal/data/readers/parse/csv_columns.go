package parse

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// This file matches the columns of a data file to those of a schema by name and alias.

// normalizeCase replaces header names that differ from the schema's only in letter case with the
// schema's names.
func normalizeCase(header []string, s *schemas.Schema) {
	for i, name := range header {
		if schemas.FieldIndex(s, name) >= 0 || slices.Contains(s.Ignore, name) {
			continue
		}
		if own := schemaName(name, s); own != "" && !slices.Contains(header, own) {
			header[i] = own
		}
	}
}

// schemaName returns the schema's spelling of a name, matched case-insensitively. It searches the
// schema's columns, ignored columns and aliases, and returns "" if nothing matches.
func schemaName(name string, s *schemas.Schema) string {
	same := func(own string) bool { return strings.EqualFold(own, name) }
	for i := range s.Columns {
		if same(s.Columns[i].Name) {
			return s.Columns[i].Name
		}
	}
	if i := slices.IndexFunc(s.Ignore, same); i >= 0 {
		return s.Ignore[i]
	}
	for i := range s.Columns {
		if at := slices.IndexFunc(s.Columns[i].Aliases, same); at >= 0 {
			return s.Columns[i].Aliases[at]
		}
	}
	return ""
}

// matchHeader matches each header field to a schema column, and stores the column's index in
// f.columns. It stores -1 for an ignored field, for a field that holds a whole image, and for an
// unnamed field.
func (f *tableReader) matchHeader(header []string) (err error) {
	s := f.schema
	f.columns = make([]int, len(header))
	f.image = slices.IndexFunc(header,
		func(name string) bool { return name != "" && strings.EqualFold(name, s.ImageInput()) })
	has := make([]bool, len(s.Columns))
	var unknown []string
	for i, name := range header {
		k := schemas.FieldIndex(s, name)
		if f.image >= 0 && (i == f.image || k >= 0 && schemas.FillsPixel(s, k)) {
			k = -1
		}
		switch f.columns[i] = k; {
		case i == f.image:
		case k < 0 && f.image >= 0 && name == header[f.image]:
			return duplicateError(name, name)
		case k < 0 && name != "" && !slices.Contains(s.Ignore, name):
			unknown = append(unknown, name)
		case k >= 0 && has[k]:
			return duplicateError(header[slices.Index(f.columns, k)], name)
		case k >= 0 && s.Columns[k].Of != "" &&
			!f.fields.config.scoring.acceptsDerived(&s.Columns[k]):
			return fmt.Errorf("column %q is derived from column %q, so the file must not contain it",
				name, s.Columns[k].Of)
		case k >= 0:
			has[k] = true
		}
	}
	for k := 0; f.image >= 0 && k < len(has); k++ {
		has[k] = has[k] || schemas.FillsPixel(s, k)
	}
	var omitted []int
	if f.fields.config.Batch {
		omitted = f.allowOmitted(has, unknown)
	}
	f.missing, err = f.checkColumns(has, unknown, header)
	f.missing = append(f.missing, omitted...)
	return err
}

func duplicateError(first, second string) error {
	if first == second {
		return fmt.Errorf("column %s appears twice", schemas.Quoted(first))
	}
	return fmt.Errorf("columns %s and %s are aliases of the same column; export only one of them",
		schemas.Quoted(first), schemas.Quoted(second))
}

// checkColumns checks a file's columns against the schema, and returns the indexes of the schema
// columns that the file lacks. has[k] is true if the file contains schema column k. `unknown` lists
// the file's columns that are not in the schema. `header` may be nil.
func (f *rowReader) checkColumns(has []bool, unknown, header []string) (lacks []int, err error) {
	s, config := f.schema, &f.fields.config
	if config.scoring != nil {
		return f.checkInputs(has, unknown, header)
	}
	found := slices.Contains(has, true)
	uncounted := f.isCount(f.label) && !has[f.label]
	has[f.label] = has[f.label] || config.Unlabelled
	if config.keepWaiting { // only such a caller sees all the rows that history features need
		lacks = historyToCompute(s, has)
	}
	if uncounted {
		lacks = append(lacks, f.label)
	}
	for _, k := range lacks {
		has[k] = true
	}
	absent := schemas.AbsentColumns(s, has)
	needed := slices.IndexFunc(absent,
		func(k int) bool { return !schemas.IsOptional(s, &s.Columns[k]) })
	switch {
	case len(unknown) > 0 && !found:
		return nil, fmt.Errorf("%w; no line contains any of the schema's column names; check that the "+
			"file has a header",
			validate.UnknownColumnsError(s, unknown))
	// The file has an unknown column and also lacks a schema column. The column may have been
	// renamed, so return an error rather than silently drop its values.
	case len(unknown) > 0 && len(absent) > 0:
		return nil, validate.RenamedColumnsError(s, absent, unknown, header)
	case needed >= 0:
		return nil, validate.MissingColumnError(s, absent[needed])
	case len(unknown) > 0 && !s.Grow:
		return nil, growth.MarkStrict(config.Growth, validate.UnknownColumnsError(s, unknown))
	case len(absent) > 0 && !s.Grow:
		return nil, growth.MarkStrict(config.Growth, validate.MissingColumnError(s, absent[0]))
	}
	for _, name := range unknown {
		f.noteExtraColumn(name)
	}
	for _, k := range absent {
		f.skipped.Absent, lacks = append(f.skipped.Absent, s.Columns[k].Name),
			schemas.AppendWithParts(s, lacks, k)
	}
	return lacks, nil
}

// noteExtraColumn records a column that is not in the schema. Only the first 100 are recorded,
// because every JSON object can have different keys.
func (f *rowReader) noteExtraColumn(name string) {
	const limit = 100
	if len(f.skipped.Further) >= limit {
		return
	}
	name = strings.ToValidUTF8(name[:min(len(name), schemas.MaxWordBytes)], "?")
	if !slices.Contains(f.skipped.Further, name) {
		f.skipped.Further = append(f.skipped.Further, strings.Clone(name))
	}
}
