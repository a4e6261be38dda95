package parse

import (
	"cmp"
	"fmt"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
)

// WithEarlier returns the parser with the settings of earlier files that no file can contradict.
func (c Parser) WithEarlier() Parser {
	if c.Earlier != nil {
		c.zoneRecalled = c.Zone == ""
		c.Zone, c.Missing = cmp.Or(c.Zone, c.Earlier.Zone), cmp.Or(c.Missing, c.Earlier.Missing)
	}
	return c
}

// recall lets the memory decide what the settings leave open. form is their form of numbers.
func (f *fields) recall(form string) {
	d := f.how.earlier()
	f.times.usual, f.signs = d.Dates, signs{form: form, given: form != ""}
	if f.how.Review != nil {
		f.times.swaps.Newest, f.times.swaps.Daily = f.how.Review.Newest, f.how.Review.Daily
	}
	if f.how.Positive == "" {
		f.words.yes, f.words.no = d.Positive, d.Negative
	}
	f.recallNumbers("", firstValues{})
}

// earlier is zero without a memory.
func (c Parser) earlier() dialects.Dialect { return *cmp.Or(c.Earlier, &dialects.Dialect{}) }

func separatorName(separator rune) string {
	switch separator {
	case 0:
		return ""
	case '\t':
		return "tab"
	}
	return string(separator)
}

// examine lets the first rows of a table say how it is written, before any is read.
func (f *csvFile) examine() {
	fields, t := &f.fields, f.table
	var first firstValues
	t.LookAhead(func(row []string) {
		for i, k := range f.columns {
			if k < 0 {
				continue
			}
			switch text, kind := strings.TrimSpace(row[i]), f.schema.Columns[k].Kind; {
			case kind == schemas.Time:
				fields.times.learn(text)
			case fields.how.Earlier == nil:
			case kind == schemas.Numeric && t.typed == nil:
				first.seeNumber(text)
			case kind == schemas.Boolean && k == f.label:
				fields.words.foresee(text)
			}
		}
	})
	fields.recallNumbers(separatorName(t.Separator), first)
	if t.typed != nil { // its true numbers have been given the remembered form
		fields.signs.unsure = false
		f.recallForTexts(t.typed)
	}
	for i, k := range f.columns {
		if k >= 0 && f.schema.Columns[k].Kind == schemas.Time {
			fields.times.settleZone(fields.how, f.schema, t.Declared(i).Zone)
		}
	}
}

// contradiction returns an error if the file contradicts the memory after rows were read by it.
func (f *reading) contradiction() error {
	fields := &f.fields
	if err := cmp.Or(fields.times.conflict, fields.signs.conflict, fields.words.conflict); err != nil {
		return fmt.Errorf("%s: its first rows were read like the table's earlier files, but %w",
			f.name, err)
	}
	return nil
}

// conclude runs after the last row. It returns a contradiction, or else says what a table should
// remember.
func (f *reading) conclude() error {
	fields, how := &f.fields, f.fields.how
	if err := f.contradiction(); err != nil {
		return err
	}
	if zone := fields.times.zones.Hours; zone != f.schema.Zone() {
		f.skipped.Zone = zone
	}
	if how.Earlier == nil {
		return nil
	}
	if err := fields.undecided(); err != nil {
		return fmt.Errorf("%s: %w", f.name, err)
	}
	d := *how.Earlier
	weighNumbers(&d, fields.signs)
	weighEncoding(&d, cmp.Or(how.Encoding, how.Clues.given))
	weighWords(&d, fields)
	d.Dates, d.Odd.Dates = weigh(d.Dates, d.Odd.Dates, fields.times.order)
	d.Zone = how.Zone
	if d.Missing = how.Missing; strings.Trim(d.Missing, ", ") == "" {
		d.Missing = ""
	}
	f.skipped.Dialect = &d
	f.skipped.Notes = append(f.skipped.Notes, dialects.Changes(*how.Earlier, d)...)
	return nil
}
