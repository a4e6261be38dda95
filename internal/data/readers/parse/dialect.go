package parse

import (
	"cmp"
	"fmt"
	"strings"

	"choir.example/internal/data/charset"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
)

// WithEarlier returns a copy of p in which the time zone (Zone) and the words for missing values
// (Missing) default to those of earlier imports. These two options can be applied before the file
// is read, because its content cannot contradict them.
func (p Parser) WithEarlier() Parser {
	if p.Earlier != nil {
		p.zoneFromDialect = p.Zone == ""
		p.Zone, p.Missing = cmp.Or(p.Zone, p.Earlier.Zone), cmp.Or(p.Missing, p.Earlier.Missing)
	}
	return p
}

// applyDialect uses the format options saved from earlier imports as defaults for those that the
// user did not set. `form` is the number format that the user set, if any.
func (f *fieldParser) applyDialect(form string) {
	d := f.config.earlier()
	f.times.earlierOrder, f.decimals = d.Dates, numberStyle{form: form, given: form != ""}
	if f.config.Review != nil {
		f.times.swaps.Newest, f.times.swaps.Daily = f.config.Review.Newest, f.config.Review.Daily
	}
	if f.config.Positive == "" {
		f.labels.yes, f.labels.no = d.Positive, d.Negative
	}
	f.chooseNumberForm("", numberSample{})
}

// earlier returns the format options saved from earlier imports, or the zero value if there are
// none.
func (p Parser) earlier() dialects.Dialect { return *cmp.Or(p.Earlier, &dialects.Dialect{}) }

func separatorName(separator rune) string {
	switch separator {
	case 0:
		return ""
	case '\t':
		return "tab"
	}
	return string(separator)
}

// sniff infers the date, number and label formats from the first rows, before any row is parsed.
func (f *tableReader) sniff() {
	fields, t := &f.fields, f.table
	own := make([]string, len(f.columns))
	if t.typed == nil {
		own = f.ownForms()
	}
	var first numberSample
	t.LookAhead(func(row []string) {
		for i, k := range f.columns {
			if k < 0 {
				continue
			}
			switch text, kind := strings.TrimSpace(row[i]), f.schema.Columns[k].Kind; {
			case kind == schemas.Time, f.schema.Columns[k].Since != "":
				fields.times.learn(text)
			case fields.config.Earlier == nil:
			case kind == schemas.Numeric && t.typed == nil && own[i] == "":
				first.addNumber(text)
			case kind == schemas.Boolean && k == f.label:
				fields.labels.peek(text)
			}
		}
	})
	fields.chooseNumberForm(separatorName(t.Separator), first)
	// The input is a workbook or a Parquet file. Its numeric cells have already been converted to
	// text in the number format of earlier imports, so that format is known to be right.
	if t.typed != nil {
		fields.decimals.unconfirmed = false
		f.applyFormToTexts(t.typed)
		own = t.ColumnForms()
		f.recallFormsOfTexts(t.typed)
	}
	for i, form := range own {
		if k := f.columns[i]; k >= 0 {
			fields.numbers[k].useOwnForm(form)
		}
	}
	for i, k := range f.columns {
		if k >= 0 && f.schema.Columns[k].Kind == schemas.Time {
			fields.times.chooseZones(fields.config, f.schema, t.Declared(i).Zone)
		}
	}
}

// checkConflict returns an error if some rows were parsed with the format saved from earlier
// imports, and a later value contradicted that format.
func (f *rowReader) checkConflict() error {
	fields := &f.fields
	if err := cmp.Or(fields.times.conflict, fields.decimals.conflict,
		fields.labels.conflict, f.omissions.conflict()); err != nil {
		return fmt.Errorf("%s: the first rows were read in the same format as the table's earlier "+
			"files, but %w",
			f.name, err)
	}
	return nil
}

// finishDialect runs after the last row has been read. It returns an error if the file is ambiguous
// or contradicts the table's saved format. Otherwise it sets f.skipped.Dialect to the format
// options that the table should save.
func (f *rowReader) finishDialect() error {
	fields, config := &f.fields, f.fields.config
	if err := f.checkConflict(); err != nil {
		return err
	}
	if zone := fields.times.zones.Hours; zone != f.schema.Zone() {
		f.skipped.Zone = zone
	}
	if config.Earlier == nil {
		return nil
	}
	if err := fields.checkAmbiguous(); err != nil {
		return fmt.Errorf("%s: %w", f.name, err)
	}
	d := *config.Earlier
	updateNumbers(&d, fields.decimals)
	d.Columns = *cmp.Or(fields.decimals.columns, &d.Columns)
	updateEncoding(&d, cmp.Or(charset.Name(config.Encoding), config.Decoding.legacy))
	updateLabels(&d, fields)
	d.Dates, d.Odd.Dates = updateForm(d.Dates, d.Odd.Dates, fields.times.order)
	d.Zone = config.Zone
	if d.Missing = config.Missing; strings.Trim(d.Missing, ", ") == "" {
		d.Missing = ""
	}
	f.skipped.Dialect = &d
	f.skipped.Notes = append(f.skipped.Notes, dialects.Changes(*config.Earlier, d)...)
	return nil
}
