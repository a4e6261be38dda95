package parse

import (
	"cmp"
	"fmt"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// numberSample collects evidence about the number format from the first numbers in a file.
type numberSample struct {
	NumberCounts
	lone int // how many numbers look like 1,5; these are rejected unless a number format is set
}

func (v *numberSample) addNumber(text string) {
	if !strings.ContainsAny(text, ".,") {
		return
	}
	number, _ := schemas.CutUnit(text)
	number = joinGroups(number)
	if strings.Trim(number, "0123456789.,+-") != "" || !strings.ContainsAny(number, "0123456789") {
		return
	}
	before := v.decimalComma
	v.Add(number)
	if v.decimalComma > before && !strings.Contains(number, ".") {
		v.lone++
	}
}

// form returns the number format that is consistent with all sampled values, or "" if they do not
// indicate one.
func (v *numberSample) form() string {
	if v.decimalComma > 0 && v.commas == 0 {
		// The only evidence is a number such as 1.249.000. It is unambiguous itself, but is too
		// weak to determine the format of the other numbers.
		return ""
	}
	return v.Form(0)
}

// numberStyle tracks a file's number format while the file is read.
type numberStyle struct {
	separator   string // the file's field separator; empty if the file is not CSV
	form        string // the number format to save for later imports
	given       bool   // the user set the format explicitly
	unconfirmed bool   // the format comes from earlier imports, and no number has confirmed it yet
	guessed     bool   // an ambiguous number was parsed while the format was unconfirmed
	ambiguous   bool   // a number was parsed whose value depends on the decimal separator
	// `disputed` is true if earlier imports disagree about the decimal separator, and no number has
	// yet shown which separator this file uses.
	disputed bool
	conflict error

	// These fields are set by tableReader.ownForms.
	columns *dialects.ColumnForms // the columns' own formats to save; nil if the file is not CSV
	doubt   error                 // why a column's saved format cannot be trusted
}

// earlierNumbers returns the number format saved from earlier files with the given field separator,
// or "" if there is none. The formats of other files do not apply: a different separator suggests a
// different program or locale, in which 1.249 may have a different value.
func (p Parser) earlierNumbers(separator string) string {
	switch d := p.earlier(); separator {
	case d.Separator:
		return d.Numbers
	case d.Odd.Separator:
		return d.Odd.Numbers
	}
	return ""
}

// chooseNumberForm selects the number format for a file. It prefers the user's setting, then the
// format that the file's first values indicate, then the format of earlier imports.
//
// In two cases, numbers such as 1,5 are accepted only if the user sets the format: in a table's
// first import, and in a file that is not being imported into a table.
func (f *fieldParser) chooseNumberForm(separator string, first numberSample) {
	s := &f.decimals
	s.separator, s.unconfirmed = separator, false
	if s.given || f.config.Earlier == nil {
		return
	}
	usual, shown := f.config.earlierNumbers(separator), first.form()
	read, isFirst := shown, *f.config.Earlier == dialects.Dialect{}
	switch {
	case first.decimalComma+first.decimalPoint == 0:
		read, shown, s.unconfirmed = usual, usual, usual != ""
	case dialects.HasDecimalComma(usual) && first.decimalComma > first.decimalPoint:
		if shown != dialects.NumbersGroupedByPoint {
			read, shown = usual, usual
		}
	case usual == dialects.NumbersGroupedByComma && first.decimalComma == 0:
		read, shown = usual, usual
	// This is the table's first import, and the file has numbers such as 1,5. Select no format, so
	// that those rows are rejected until the user specifies one.
	case isFirst && first.lone > 0:
		read, shown = "", ""
	case isFirst && shown == dialects.NumbersGroupedByComma,
		shown == dialects.NumbersPoint && usual != dialects.NumbersPoint:
		read = ""
	}
	d := f.config.Earlier
	s.disputed = s.unconfirmed && d.Odd.Numbers != "" && separator == d.Separator &&
		separator == d.Odd.Separator
	s.form = cmp.Or(shown, usual)
	f.pointsMayGroup = f.pointsMayGroup && read == ""
	f.setNumberForm(read)
}

// applyFormToTexts handles numbers that a workbook or Parquet file stores as text. It selects the
// number format of the table's earlier CSV imports for these cells. However, it does nothing if
// that format has a decimal comma and the file's first rows use a decimal point.
func (f *tableReader) applyFormToTexts(rows *typedRows) {
	d := f.fields.config.earlier()
	if f.fields.decimals.given || d.Separator == "" || d.Numbers == "" {
		return
	}
	var numeric []int
	var first numberSample
	for i, k := range f.columns {
		if k < 0 {
			continue
		}
		if c := &f.schema.Columns[k]; c.Kind == schemas.Numeric ||
			c.Kind == schemas.ID && !schemas.Named(c) {
			numeric = append(numeric, i)
		}
	}
	for _, row := range rows.ahead {
		for _, i := range numeric {
			if i < len(row.fields) && !row.isNumber(i) && f.schema.Columns[f.columns[i]].Since == "" {
				first.addNumber(strings.TrimSpace(row.fields[i]))
			}
		}
	}
	if dialects.HasDecimalComma(d.Numbers) {
		if first.decimalPoint > 0 {
			return
		}
		rows.commaIn = numeric
	}
	f.fields.setNumberForm(d.Numbers)
}

func (f *fieldParser) setNumberForm(form string) {
	// If the numbers use a decimal point, select the default format (""), because it also accepts
	// values such as $1,249.
	if form == dialects.NumbersPoint {
		form = ""
	}
	f.config.Numbers = form
	f.fileForm = form
	for i := range f.numbers {
		if !f.numbers[i].own {
			f.numbers[i].form = form
		}
	}
}

// confirmNumbers checks whether this file really uses the number format of earlier imports. It is
// called for each number until an unambiguous one confirms or contradicts the format. If the format
// is contradicted, any ambiguous numbers that were already parsed may have been misread.
// confirmNumbers then records a conflict.
func (f *fieldParser) confirmNumbers(text string) {
	var one numberSample
	one.addNumber(text)
	s, comma := &f.decimals, one.decimalComma > 0
	switch {
	case one.decimalComma+one.decimalPoint == 0:
		s.guessed = s.guessed || one.commas > 0 ||
			one.points > 0 && dialects.HasDecimalComma(s.form)
		s.ambiguous = s.ambiguous || one.commas+one.points > 0
		return
	case comma == dialects.HasDecimalComma(s.form):
	case s.guessed && s.form != dialects.NumbersPoint:
		s.conflict = usererr.WithKind(fmt.Errorf("%s does not match the number format %s",
			schemas.Quoted(text),
			s.form), validate.ErrThousands)
	case !comma:
		s.form = dialects.NumbersPoint
		f.setNumberForm(s.form)
	}
	s.unconfirmed, s.disputed = false, false
}
