package parse

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// validateFile runs data validation after the last row. It returns an error if a finding rejects
// the file, and adds all other findings to f.skipped.Warnings.
func (f *rowReader) validateFile() (err error) {
	config, w := &f.fields.config, &f.checker
	r := w.Review()
	r.Open = f.skipped.NoOutcome + f.pending.kept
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
	for k, counts := range f.fields.openCounts {
		if unlisted := counts[1]; unlisted > 0 {
			w.Column(k).Unlisted()
		}
	}
	all = append(w.Check(all), f.fields.times.swapWarnings()...)
	all = append(all, f.fields.times.abbreviations.warnings...)
	all = append(all, f.checkDepth()...)
	r.Clocks = f.fields.times.clocks.found
	r.OnlyDates = f.fields.times.clocks.hasDates && !f.fields.times.clocks.hasTimes
	if times := &f.fields.times; times.clocks.zoneless {
		r.Zone = cmp.Or(times.zones.Written, times.zones.Hours, "UTC")
	}
	if config.Batch { // a later file is compared with the times of posted rows
		r.NoteClocks(f.schema)
	}
	for _, text := range f.fields.warnings(f.schema) {
		all = append(all, validate.Warning{Kind: validate.Notation, Message: text})
	}
	for k, cells := range f.fields.errorCells {
		f.skipped.Notes = append(f.skipped.Notes, cells.Notes(&f.schema.Columns[k])...)
	}
	if f.table != nil {
		r.Totals = f.table.totals.Found()
	}
	warnings, err := r.Decide(f.name, f.table.locate(all), config.AsIs)
	f.skipped.Warnings = slices.Concat(f.skipped.Warnings, warnings, f.table.NoteWarnings(),
		f.inherits.warnings(f.name), f.pending.warnings(f.name, f.schema))
	return err
}

// FieldWarning is a format-specific validation warning about one field of a Table, such as an
// uncalculated formula.
type FieldWarning struct {
	validate.Warning
	Field int
}

// addWarning records a warning about a field, unless the field already has one of the same kind.
// The warning is reported only if the field is not ignored.
func (t *Table) addWarning(field int, d validate.Warning) {
	if field < len(t.Header) && !slices.ContainsFunc(t.warnings,
		func(old FieldWarning) bool { return old.Field == field && old.Kind == d.Kind }) {
		t.warnings = append(t.warnings, FieldWarning{d, field})
	}
}

// Warnings returns the warnings about the table's fields. Call it after the last row. t may be nil.
func (t *Table) Warnings() []FieldWarning {
	if t == nil {
		return nil
	}
	t.warnOfFormulas()
	return t.warnings
}

// locate converts the line number of each warning to a file name and a line within that file, which
// matters for a Parquet directory. t may be nil.
func (t *Table) locate(all []validate.Warning) []validate.Warning {
	for i := 0; t != nil && i < len(all); i++ {
		if d := &all[i]; d.Line > 0 {
			d.Part, d.Line = t.Place(d.Line)
		}
	}
	return all
}

// expectTotals sets up the detection of totals rows for a newly opened table.
func (t *Table) expectTotals(config Parser) {
	ahead, whole := t.firstRows()
	t.sample = slices.Clone(ahead[:min(len(ahead), 200)])
	// Detect rows of totals unless the user asked to import the file as it is (AsIs). If the user
	// also asked to skip bad rows, detect them anyway so that they can be skipped.
	if !config.AsIs || config.SkipBad > 0 {
		comma := config.DecimalComma || dialects.HasDecimalComma(config.Numbers) ||
			config.Numbers == "" && t.Separator == ';'
		t.totals = validate.NewTotals(t.Header, comma, ahead, whole, config.SkipBad > 0)
	}
}

// CheckHeader checks that the header is plausible. Use it when there is no schema to match the
// header against. If skipBad is true, a second header row is left out of the check, because an
// import would skip that row as invalid.
func (t *Table) CheckHeader(skipBad bool) error {
	if t.typed != nil && t.typed.Columns != nil { // Parquet files always have column names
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

// checkHeaderMissing returns an error if the file seems to have no header, because its first line
// matches no schema column and looks like data. The user cannot override this error with a flag,
// because no column can be identified without a header.
func (t *Table) checkHeaderMissing(s *schemas.Schema) error {
	if headerScore(t.Header, s) > 0 || t.typed != nil && t.typed.Columns != nil {
		return nil
	}
	if d := validate.CheckHeader(t.Line, t.Header, t.sample, false); d != nil {
		return errors.New(d.Text(t.name))
	}
	return nil
}

// checkRepeatedHeader returns an error if the current row is a second header row or a repetition of
// the header.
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
	// The row equals the header. Accept it if the header has no letters, as in 0,1,2, because a
	// real row could have the same values by coincidence.
	if !strings.ContainsFunc(strings.Join(t.Header, ""), unicode.IsLetter) {
		return nil
	}
	return errors.New("the header is repeated, as if several files were concatenated; import the " +
		"files one at a time")
}

// addHeaderHint adds a hint to err if the error is in the first data row and that row looks like a
// second header row.
func (t *Table) addHeaderHint(err error) error {
	if err == nil || t.Line != t.first || !validate.HasSecondHeaderRow(t.Header, t.sample) {
		return err
	}
	return fmt.Errorf("%w; the header seems to have two rows; use --skip-bad 1 to skip the second",
		err)
}

// firstRows returns the non-blank rows that were read ahead, and whether they make up the whole
// file.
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
	for row := range recordsIn(t.head, t.Separator) {
		if !header && !isBlank(row) {
			rows = append(rows, slices.Clone(row))
		}
		header = false
	}
	return rows, t.whole
}
