package parse

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// validateFile checks the file after its last row. It returns an error if findings reject the file,
// and puts the others among the warnings.
func (f *rowReader) validateFile() (err error) {
	config, w := &f.fields.config, &f.checker
	r := w.Review()
	r.Open = f.skipped.NoOutcome
	var all []validate.Warning
	for _, d := range f.table.Warnings() {
		if k := f.columns[d.Field]; k >= 0 {
			d.Column = f.schema.Columns[k].Name
			all = append(all, d.Warning)
		}
	}
	for field, k := range f.columns {
		if k >= 0 && validate.Identifies(&f.schema.Columns[k]) {
			f.table.ReportRounded(field, w.Column(k))
		}
	}
	all = append(w.Check(all), f.fields.times.swapWarnings()...)
	for _, text := range f.fields.warnings(f.schema) {
		all = append(all, validate.Warning{Kind: validate.Notation, Message: text})
	}
	if f.table != nil {
		r.Totals = f.table.totals.Found()
	}
	warnings, err := r.Decide(f.name, f.table.locate(all), config.AsIs)
	f.skipped.Warnings = slices.Concat(f.skipped.Warnings, warnings, f.table.NoteWarnings())
	return err
}

// FieldWarning is a warning about a field of a table, which only the reader of its format can have.
type FieldWarning struct {
	validate.Warning
	Field int
}

// addWarning notes a warning about a field, unless that has one of its kind. It counts only if the
// field is read.
func (t *Table) addWarning(field int, d validate.Warning) {
	if field < len(t.Header) && !slices.ContainsFunc(t.warnings,
		func(old FieldWarning) bool { return old.Field == field && old.Kind == d.Kind }) {
		t.warnings = append(t.warnings, FieldWarning{d, field})
	}
}

// Warnings returns what was raised, after the last row. The table may be nil.
func (t *Table) Warnings() []FieldWarning {
	if t == nil {
		return nil
	}
	t.warnOfFormulas()
	return t.warnings
}

// locate names the part for the lines of warnings, if the table is a folder. It may be nil.
func (t *Table) locate(all []validate.Warning) []validate.Warning {
	for i := 0; t != nil && i < len(all); i++ {
		if d := &all[i]; d.Line > 0 {
			d.Part, d.Line = t.Place(d.Line)
		}
	}
	return all
}

// expectTotals prepares a table that was just opened for rows of totals.
func (t *Table) expectTotals(config Parser) {
	ahead, whole := t.firstRows()
	t.sample = slices.Clone(ahead[:min(len(ahead), 200)])
	if !config.AsIs || config.SkipBad > 0 { // who leaves out bad rows does not want a total stored
		comma := config.DecimalComma || dialects.HasDecimalComma(config.Numbers) ||
			config.Numbers == "" && t.Separator == ';'
		t.totals = validate.NewTotals(t.Header, comma, ahead, whole, config.SkipBad > 0)
	}
}

// CheckHeader checks a header that no schema confirms by its names. With skipBad, a second row
// of it is a bad row, as it is to an import.
func (t *Table) CheckHeader(skipBad bool) error {
	if t.typed != nil && t.typed.Columns != nil { // Parquet names its columns
		return nil
	}
	rows := t.sample
	t.twoHeaders = skipBad && validate.HasSecondHeaderRow(t.Header, rows)
	if t.twoHeaders {
		rows = rows[1:]
	}
	d := validate.CheckHeader(t.Line, t.Header, rows, t.Line > 1)
	if d == nil {
		return nil
	}
	_, err := new(validate.Review).Decide(t.name, []validate.Warning{*d}, t.asIs)
	return err
}

// checkHeaderMissing returns an error if a header that does not fit the schema is a row of data. No
// flag fixes that, since no column could be found.
func (t *Table) checkHeaderMissing(s *schemas.Schema) error {
	if headerScore(t.Header, s) > 0 || t.typed != nil && t.typed.Columns != nil {
		return nil
	}
	if d := validate.CheckHeader(t.Line, t.Header, t.sample, false); d != nil {
		return errors.New(d.Text(t.name))
	}
	return nil
}

// checkRepeatedHeader returns an error if the present row is a part or a copy of the header.
func (t *Table) checkRepeatedHeader(fields []string) error {
	if t.twoHeaders && t.Line == t.first {
		return errors.New("this is the second row of the header")
	}
	if t.asIs || len(t.Header) < 2 || len(fields) < len(t.Header) {
		return nil
	}
	for i, name := range t.Header {
		if strings.Trim(fields[i], "\ufeff \"") != name {
			return nil
		}
	}
	if !strings.ContainsFunc(strings.Join(t.Header, ""), unicode.IsLetter) { // 0,1,2 may be a row
		return nil
	}
	return errors.New("the header repeats, as if files were joined; import them one by one")
}

// addHeaderHint adds to the error of the first row that it goes on with the header.
func (t *Table) addHeaderHint(err error) error {
	if err == nil || t.Line != t.first || !validate.HasSecondHeaderRow(t.Header, t.sample) {
		return err
	}
	return fmt.Errorf("%w; the header seems to have two rows, and --skip-bad 1 leaves this "+
		"second one out", err)
}

// firstRows returns the rows that were read ahead and are not blank, and whether they are all.
func (t *Table) firstRows() (rows [][]string, whole bool) {
	if t.typed != nil {
		for _, row := range t.typed.ahead {
			if !isBlank(row.fields) {
				rows = append(rows, slices.Clone(row.fields))
			}
		}
		return rows, t.typed.whole
	}
	header := true
	for row := range records(t.head, t.Separator) {
		if !header && !isBlank(row) {
			rows = append(rows, slices.Clone(row))
		}
		header = false
	}
	return rows, t.whole
}
