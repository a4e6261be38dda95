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

// numberSample counts what the first numbers of a file show.
type numberSample struct {
	NumberCounts
	lone int // numbers such as 1,5, which are refused without a setting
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

// form returns the form of numbers that all values agree with; empty if they show none.
func (v *numberSample) form() string {
	if v.decimalComma > 0 && v.commas == 0 {
		return "" // 1.249.000 needs no setting, and says little about other numbers
	}
	return v.Form(0)
}

// numberStyle follows how a file writes its numbers.
type numberStyle struct {
	separator   string // of the file; empty if it is no CSV
	form        string // to be remembered
	given       bool   // by a setting
	unconfirmed bool   // the form is from memory, and no number has confirmed it yet
	guessed     bool   // a number with two readings was read meanwhile
	ambiguous   bool   // or one that has two if the decimal sign is another
	disputed    bool   // unsure, and one file since had the other decimal sign
	conflict    error
}

// earlierNumbers returns the form of earlier files with this separator. Another separator means
// another program or locale, whose 1.249 may be another number.
func (p Parser) earlierNumbers(separator string) string {
	switch d := p.earlier(); separator {
	case d.Separator:
		return d.Numbers
	case d.Odd.Separator:
		return d.Odd.Numbers
	}
	return ""
}

// chooseNumberForm chooses the form of numbers: the setting's, that of the first values, or that of
// earlier files. A table's first file needs the settings that it would need without a table.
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
	case isFirst && first.lone > 0: // such rows are bad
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

// applyFormToTexts reads the texts in a workbook or a Parquet file like the numbers of earlier CSV
// files, unless the first ones show a decimal point where those had a comma.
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
			if i < len(row.fields) && !row.isNumber(i) {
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
	if form == dialects.NumbersPoint { // without a form, $1,249 is read too
		form = ""
	}
	f.config.Numbers = form
	for i := range f.numbers {
		f.numbers[i].form = form
	}
}

// confirmNumbers tests the remembered form against a number that is about to be read.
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
		s.conflict = usererr.WithKind(fmt.Errorf("%s is not written as %s", schemas.Quoted(text),
			s.form), validate.ErrThousands)
	case !comma:
		s.form = dialects.NumbersPoint
		f.setNumberForm(s.form)
	}
	s.unconfirmed, s.disputed = false, false
}
