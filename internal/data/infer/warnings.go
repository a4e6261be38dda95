package infer

import (
	"cmp"
	"slices"

	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// review is that of reading, for the columns as the draft has decided them. A column that the
// schema leaves out stops nothing.
func (d *drafting) review(out *Draft) error {
	var r validate.Review
	var all []validate.Doubt
	for _, o := range d.columns {
		found := validate.AppendDistinct(o.raised, r.Judge(o.name, &o.watch, d.how.AsIs))
		k := schemas.ColumnIndex(out.Schema, o.name)
		suggested := o.name == out.Owner || slices.Contains(out.Key, o.name)
		for _, one := range found {
			one.Column = o.name
			if one.Kind == validate.Units && d.how.SkipBad > 0 { // the import leaves such rows out
				one.Level = validate.Possible
			}
			switch {
			case k >= 0 && (one.Kind == validate.Formulas ||
				one.Kind == validate.Rounded && validate.Identifies(&out.Schema.Columns[k]) ||
				one.Kind != validate.Rounded && out.Schema.Columns[k].Kind == schemas.Numeric):
			case one.Kind == validate.Rounded && (suggested || k < 0 && !o.fits(schemas.Time)),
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

// takeWarnings takes a table's own warnings after its last row. columns are all its fields.
func takeWarnings(t *parse.Table, columns []*observed) {
	for field, o := range columns {
		t.ReportRounded(field, &o.watch)
	}
	for _, d := range t.Warnings() {
		o := columns[d.Field]
		d.Column = o.name
		o.raised = append(o.raised, d.Doubt)
	}
}

// markUnreadable marks, after the last row, the columns whose cells cannot be read as they stand.
func markUnreadable(t *parse.Table, columns []*observed) {
	for field, o := range columns {
		o.rounded = o.rounded || t.Rounded(field)
		o.mixed = cmp.Or(t.Unusable(field), o.mixed)
	}
}
