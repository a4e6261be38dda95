package data

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// watch shows the values of a file to package doubt, by column.
type watch struct {
	columns []validate.Column
	review  *validate.Review
	asIs    bool
	line    *int   // of the present row
	table   *table // nil for a file of lines
	fields  []int  // for each field of the table its column; -1 if ignored

	row     int   // a number for the present row; never 0
	lacking []int // for each column, the last row that did not have it
}

func newWatch(s *Schema, how CSV) watch {
	return watch{columns: make([]validate.Column, len(s.Columns)), line: new(int),
		review: cmp.Or(how.Review, &validate.Review{}), asIs: how.AsIs, row: 1,
		lacking: make([]int, len(s.Columns))}
}

// text takes a field as it is written, which was read as x. An amount in a stray unit is an error.
func (w *watch) text(c *Column, k int, text string, x float64) error {
	switch {
	case identifies(c):
		w.columns[k].ID(*w.line, strings.TrimSpace(text))
	case c.Kind != Numeric, math.IsNaN(x):
	case w.asIs:
		w.columns[k].Amount(*w.line, text, schemas.CutUnit)
	default:
		return w.review.Amount(c.Name, &w.columns[k], *w.line, text, schemas.CutUnit)
	}
	return nil
}

// value takes what a field was read as.
func (w *watch) value(c *Column, k int, x float64) {
	switch {
	case c.Kind != Numeric:
	case w.lacking[k] == w.row:
		w.columns[k].Absent()
	default:
		w.columns[k].Number(*w.line, x)
	}
}

// lack says that the present row does not have a column, which is not the same as an empty field.
func (w *watch) lack(k int) { w.lacking[k] = w.row }

// identifies reports whether a column tells things apart, so that it needs all its digits.
func identifies(c *Column) bool {
	return c.Kind == ID || c.Kind == Key || c.Kind == Category && (c.Key || c.Owner)
}

// review judges the file after its last row. It returns an error if doubts stop the file, and puts
// the others among the warnings.
func (f *reading) review() (err error) {
	how, w := &f.fields.how, &f.watch
	r := w.review
	r.Open = f.skipped.NoOutcome
	var all []validate.Doubt
	for _, d := range w.table.doubts() {
		if k := w.fields[d.field]; k >= 0 {
			d.Column = f.schema.Columns[k].Name
			all = append(all, d.Doubt)
		}
	}
	for field, k := range w.fields {
		if k >= 0 && identifies(&f.schema.Columns[k]) {
			w.table.showRounded(field, &w.columns[k])
		}
	}
	judgePixels := w.mostPixelsAreOdd(f.schema)
	for k := range w.columns {
		if c := &f.schema.Columns[k]; judgePixels || !isPixel(f.schema, c) {
			all = withNew(all, r.Judge(c.Name, &w.columns[k], how.AsIs))
		}
	}
	all = append(all, f.fields.times.doubts()...)
	for _, text := range f.fields.warnings(f.schema) {
		all = append(all, validate.Doubt{Kind: validate.Spelling, What: text})
	}
	if w.table != nil {
		r.Totals = w.table.totals.Found()
	}
	warnings, err := r.Decide(f.name, w.table.placed(all), how.AsIs)
	f.skipped.Warnings = slices.Concat(f.skipped.Warnings, warnings, w.table.noteWarnings())
	return err
}

// mostPixelsAreOdd reports whether most pixels look wrong, as when all were divided by 255. Single
// ones say nothing: a pixel is dark in some images and bright in others.
func (w *watch) mostPixelsAreOdd(s *Schema) bool {
	trial := validate.Review{Past: w.review.Past, Recent: w.review.Recent}
	pixels, odd := 0, 0
	for k := range w.columns {
		if c := &s.Columns[k]; isPixel(s, c) {
			pixels++
			if len(trial.Judge(c.Name, &w.columns[k], false)) > 0 {
				odd++
			}
		}
	}
	return 2*odd > pixels
}

// isPixel reports whether a column holds a single pixel of an image.
func isPixel(s *Schema, c *Column) bool {
	return s.Image != nil && c.Kind == Numeric && c.Feature() && c.Name != s.Label
}

// review is that of reading, for the columns as the draft has decided them. A column that the
// schema leaves out stops nothing.
func (d *drafting) review(out *Draft) error {
	var r validate.Review
	var all []validate.Doubt
	for _, o := range d.columns {
		found := withNew(o.raised, r.Judge(o.name, &o.watch, d.how.AsIs))
		k := schemas.ColumnIndex(out.Schema, o.name)
		suggested := o.name == out.Owner || slices.Contains(out.Key, o.name)
		for _, one := range found {
			one.Column = o.name
			if one.Kind == validate.Units && d.how.SkipBad > 0 { // the import leaves such rows out
				one.Level = validate.Possible
			}
			switch {
			case k >= 0 && (one.Kind == validate.Formulas ||
				one.Kind == validate.Rounded && identifies(&out.Schema.Columns[k]) ||
				one.Kind != validate.Rounded && out.Schema.Columns[k].Kind == Numeric):
			case one.Kind == validate.Rounded && (suggested || k < 0 && !o.fits(Time)),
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

// note takes what a table has raised, after its last row. columns are all its fields.
func (t *table) note(columns []*observed) {
	for field, o := range columns {
		t.showRounded(field, &o.watch)
	}
	for _, d := range t.doubts() {
		o := columns[d.field]
		d.Column = o.name
		o.raised = append(o.raised, d.Doubt)
	}
}

// withNew adds the doubts whose kind their column does not have yet.
func withNew(all, more []validate.Doubt) []validate.Doubt {
	for _, d := range more {
		if !slices.ContainsFunc(all,
			func(old validate.Doubt) bool { return old.Kind == d.Kind && old.Column == d.Column }) {
			all = append(all, d)
		}
	}
	return all
}

// raised is a doubt about a field of a table, which only the reader of its format can have.
type raised struct {
	validate.Doubt
	field int
}

// raise notes a doubt about a field, unless that has one of its kind. It counts only if the field
// is read.
func (t *table) raise(field int, d validate.Doubt) {
	if field < len(t.header) && !slices.ContainsFunc(t.raised,
		func(old raised) bool { return old.field == field && old.Kind == d.Kind }) {
		t.raised = append(t.raised, raised{d, field})
	}
}

// doubts returns what was raised, after the last row. The table may be nil.
func (t *table) doubts() []raised {
	if t == nil {
		return nil
	}
	t.raiseFlaws()
	return t.raised
}

// placed names the part for the lines of doubts, if the table is a folder. It may be nil.
func (t *table) placed(all []validate.Doubt) []validate.Doubt {
	for i := 0; t != nil && i < len(all); i++ {
		if d := &all[i]; d.Line > 0 {
			d.Part, d.Line = t.place(d.Line)
		}
	}
	return all
}

// expectTotals prepares a table that was just opened for rows of totals.
func (t *table) expectTotals(how CSV) {
	ahead, whole := t.firstRows()
	t.opening = slices.Clone(ahead[:min(len(ahead), 200)])
	if !how.AsIs || how.SkipBad > 0 { // who leaves out bad rows does not want a total stored
		comma := how.DecimalComma || hasDecimalComma(how.Numbers) || how.Numbers == "" && t.comma == ';'
		t.totals = validate.NewTotals(t.header, comma, ahead, whole, how.SkipBad > 0)
	}
}

// checkHeader judges a header that no schema confirms by its names. With skipBad, a second row
// of it is a bad row, as it is to an import.
func (t *table) checkHeader(skipBad bool) error {
	if t.typed != nil && t.typed.columns != nil { // Parquet names its columns
		return nil
	}
	rows := t.opening
	t.twoHeaders = skipBad && validate.SecondHeader(t.header, rows)
	if t.twoHeaders {
		rows = rows[1:]
	}
	d := validate.Header(t.last, t.header, rows, t.last > 1)
	if d == nil {
		return nil
	}
	_, err := new(validate.Review).Decide(t.name, []validate.Doubt{*d}, t.asIs)
	return err
}

// headless returns an error if a header that does not fit the schema is a row of data. No flag
// cures that, since no column could be found.
func (t *table) headless(s *Schema) error {
	if likeHeader(t.header, s) > 0 || t.typed != nil && t.typed.columns != nil {
		return nil
	}
	if d := validate.Header(t.last, t.header, t.opening, false); d != nil {
		return errors.New(d.In(t.name))
	}
	return nil
}

// headerAgain returns an error if the present row is a part or a copy of the header.
func (t *table) headerAgain(fields []string) error {
	if t.twoHeaders && t.last == t.first {
		return errors.New("this is the second row of the header")
	}
	if t.asIs || len(t.header) < 2 || len(fields) < len(t.header) {
		return nil
	}
	for i, name := range t.header {
		if strings.Trim(fields[i], "\ufeff \"") != name {
			return nil
		}
	}
	if !strings.ContainsFunc(strings.Join(t.header, ""), unicode.IsLetter) { // 0,1,2 may be a row
		return nil
	}
	return errors.New("the header repeats, as if files were joined; import them one by one")
}

// blameHeader adds to the error of the first row that it goes on with the header.
func (t *table) blameHeader(err error) error {
	if err == nil || t.last != t.first || !validate.SecondHeader(t.header, t.opening) {
		return err
	}
	return fmt.Errorf("%w; the header seems to have two rows, and --skip-bad 1 leaves this "+
		"second one out", err)
}

// firstRows returns the rows that were read ahead and are not blank, and whether they are all.
func (t *table) firstRows() (rows [][]string, whole bool) {
	if t.typed != nil {
		for _, row := range t.typed.ahead {
			if !blank(row.fields) {
				rows = append(rows, slices.Clone(row.fields))
			}
		}
		return rows, t.typed.whole
	}
	header := true
	for row := range records(t.head, t.comma) {
		if !header && !blank(row) {
			rows = append(rows, slices.Clone(row))
		}
		header = false
	}
	return rows, t.whole
}
