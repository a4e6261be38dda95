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

// firstValues counts what the first numbers of a file show.
type firstValues struct {
	NumberCounts
	lone int // numbers such as 1,5, which are refused without a setting
}

func (v *firstValues) seeNumber(text string) {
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
func (v *firstValues) form() string {
	if v.decimalComma > 0 && v.commas == 0 {
		return "" // 1.249.000 needs no setting, and says little about other numbers
	}
	return v.Form(0)
}

// signs follows how a file writes its numbers.
type signs struct {
	separator string // of the file; empty if it is no CSV
	form      string // to be remembered
	given     bool   // by a setting
	unsure    bool   // the form is from memory, and no number has confirmed it yet
	guessed   bool   // a number with two readings was read meanwhile
	twoWays   bool   // or one that has two if the decimal sign is another
	disputed  bool   // unsure, and one file since had the other decimal sign
	conflict  error
}

// usualNumbers returns the form of earlier files with this separator. Another separator means
// another program or locale, whose 1.249 may be another number.
func (c Parser) usualNumbers(separator string) string {
	switch d := c.earlier(); separator {
	case d.Separator:
		return d.Numbers
	case d.Odd.Separator:
		return d.Odd.Numbers
	}
	return ""
}

// recallNumbers chooses the form of numbers: the setting's, that of the first values, or that of
// earlier files. A table's first file needs the settings that it would need without a table.
func (f *fields) recallNumbers(separator string, first firstValues) {
	s := &f.signs
	s.separator, s.unsure = separator, false
	if s.given || f.how.Earlier == nil {
		return
	}
	usual, shown := f.how.usualNumbers(separator), first.form()
	read, isFirst := shown, *f.how.Earlier == dialects.Dialect{}
	switch {
	case first.decimalComma+first.decimalPoint == 0:
		read, shown, s.unsure = usual, usual, usual != ""
	case dialects.HasDecimalComma(usual) && first.decimalComma > first.decimalPoint:
		if shown != dialects.NumbersGroupedByPoint {
			read, shown = usual, usual
		}
	case usual == dialects.NumbersGroupedByComma && first.decimalComma == 0:
		read, shown = usual, usual
	case isFirst && first.lone > 0: // such rows are bad
		read, shown = "", ""
	case isFirst && shown == dialects.NumbersGroupedByComma, shown == dialects.NumbersPoint && usual != dialects.NumbersPoint:
		read = ""
	}
	d := f.how.Earlier
	s.disputed = s.unsure && d.Odd.Numbers != "" && separator == d.Separator &&
		separator == d.Odd.Separator
	s.form = cmp.Or(shown, usual)
	f.doubting = f.doubting && read == ""
	f.readNumbersAs(read)
}

// recallForTexts reads the texts in a workbook or a Parquet file like the numbers of earlier CSV
// files, unless the first ones show a decimal point where those had a comma.
func (f *csvFile) recallForTexts(rows *typedRows) {
	d := f.fields.how.earlier()
	if f.fields.signs.given || d.Separator == "" || d.Numbers == "" {
		return
	}
	var numeric []int
	var first firstValues
	for i, k := range f.columns {
		if k < 0 {
			continue
		}
		if c := &f.schema.Columns[k]; c.Kind == schemas.Numeric || c.Kind == schemas.ID && !schemas.Named(c) {
			numeric = append(numeric, i)
		}
	}
	for _, row := range rows.ahead {
		for _, i := range numeric {
			if i < len(row.fields) && !row.isNumber(i) {
				first.seeNumber(strings.TrimSpace(row.fields[i]))
			}
		}
	}
	if dialects.HasDecimalComma(d.Numbers) {
		if first.decimalPoint > 0 {
			return
		}
		rows.commaIn = numeric
	}
	f.fields.readNumbersAs(d.Numbers)
}

func (f *fields) readNumbersAs(form string) {
	if form == dialects.NumbersPoint { // without a form, $1,249 is read too
		form = ""
	}
	f.how.Numbers = form
	for i := range f.numbers {
		f.numbers[i].form = form
	}
}

// confirmNumbers tests the remembered form against a number that is about to be read.
func (f *fields) confirmNumbers(text string) {
	var one firstValues
	one.seeNumber(text)
	s, comma := &f.signs, one.decimalComma > 0
	switch {
	case one.decimalComma+one.decimalPoint == 0:
		s.guessed = s.guessed || one.commas > 0 || one.points > 0 && dialects.HasDecimalComma(s.form)
		s.twoWays = s.twoWays || one.commas+one.points > 0
		return
	case comma == dialects.HasDecimalComma(s.form):
	case s.guessed && s.form != dialects.NumbersPoint:
		s.conflict = usererr.WithKind(fmt.Errorf("%s is not written as %s", schemas.Quoted(text), s.form),
			validate.ErrThousands)
	case !comma:
		s.form = dialects.NumbersPoint
		f.readNumbersAs(s.form)
	}
	s.unsure, s.disputed = false, false
}
