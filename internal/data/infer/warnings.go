package infer

import (
	"cmp"

	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// validateFile checks the columns of the draft schema in the same way as an import would. Problems
// in ignored columns produce at most a warning, never an error.
func (d *drafter) validateFile(out *Draft) error {
	var r validate.Review
	var all []validate.Warning
	for _, p := range d.columns {
		found := validate.AppendDistinct(p.warnings, r.CheckColumn(p.name, &p.checks, d.how.AsIs))
		k := schemas.ColumnIndex(out.Schema, p.name)
		if k >= 0 {
			out.Skipped.Notes = append(out.Skipped.Notes, p.errorCells.Notes(&out.Schema.Columns[k])...)
		}
		for _, one := range found {
			one.Column = p.name
			// The user allows invalid rows to be skipped. An import would skip the rows that have
			// the wrong unit, so lower the warning's severity.
			if one.Kind == validate.Units && d.how.SkipBad > 0 && !p.probe.HasPercentages() {
				one.Level = validate.Possible
			}
			switch {
			case k >= 0 && out.Schema.Columns[k].Quantity && one.Kind != validate.Formulas:
				continue
			case k >= 0 && (one.Kind == validate.Formulas ||
				one.Kind == validate.Rounded && validate.Identifies(&out.Schema.Columns[k]) ||
				one.Kind != validate.Rounded && out.Schema.Columns[k].Kind == schemas.Numeric):
			case one.Kind == validate.Rounded && k < 0 && !p.fits(schemas.Time),
				one.Kind == validate.Formulas:
				one.Level = validate.Possible
			default:
				continue
			}
			all = append(all, one)
		}
	}
	warnings, err := r.Decide(d.name, all, d.how.AsIs)
	out.Skipped.Warnings = append(out.Skipped.Warnings, warnings...)
	return err
}

// takeWarnings copies the reader's validation warnings to the column profiles. Call it after the
// last row. columns must have one profile per field, including unnamed fields.
func takeWarnings(t *parse.Table, columns []*profile) {
	for field, p := range columns {
		t.ReportRounded(field, &p.checks)
	}
	for _, d := range t.Warnings() {
		p := columns[d.Field]
		d.Column = p.name
		p.warnings = append(p.warnings, d.Warning)
	}
}

// markUnreadable marks the columns whose cells are rounded or unreadable. Call it after the last
// row.
func markUnreadable(t *parse.Table, columns []*profile) {
	for field, p := range columns {
		p.rounded = p.rounded || t.Rounded(field)
		p.unusable = cmp.Or(t.Unusable(field), p.unusable)
	}
}
