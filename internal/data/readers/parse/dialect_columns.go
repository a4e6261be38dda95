package parse

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// A table saves the number format of each column once a CSV file has had several formats. A later
// file may be too short to show them, as when all its weights look like 1.828.

// ownForms returns the number format of each field of a CSV file, or "" if the file's format
// applies. It also prepares the formats that the table should save.
func (f *tableReader) ownForms() []string {
	saved := f.fields.config.earlier().Columns.Map()
	separator := separatorName(f.table.Separator)
	samples := f.table.sampleNumbers()
	forms := make([]string, len(samples))
	commas := dialects.HasDecimalComma(f.fields.config.earlierNumbers(separator)) ||
		slices.ContainsFunc(samples, func(s numberSample) bool { return s.decimalComma > 0 })
	for i := range samples {
		forms[i] = samples[i].form()
		name := f.numericName(i)
		old, known := saved[name]
		// A plain decimal point is also the default for a file from another source.
		isDefault := old.Numbers == dialects.NumbersPoint && old.Odd == "" && !commas &&
			old.Separator != separator
		if known && forms[i] == "" && !isDefault {
			forms[i] = f.recallForm(name, old, samples[i])
		}
	}
	mixed := isMixed(forms)
	for i, form := range forms {
		name := f.numericName(i)
		old, known := saved[name]
		sameSource := known && old.Separator == separator
		if !mixed && !(known && sameDecimals(form, old.Numbers)) {
			forms[i] = ""
		}
		// A format that the table has supplied confirms nothing.
		shown := samples[i].form() != "" || f.fields.decimals.given &&
			samples[i].commas+samples[i].points > 0
		switch {
		case name == "", form == "", !shown:
		case sameSource:
			saved[name] = updateColumnForm(old, form)
		case mixed:
			saved[name] = dialects.ColumnForm{Separator: separator, Numbers: form}
		}
	}
	f.fields.decimals.columns = new(dialects.NewColumnForms(saved))
	return forms
}

// numericName returns the schema's name for a field, or "" unless it is read as a number.
func (f *tableReader) numericName(field int) string {
	if k := f.columns[field]; k >= 0 && f.schema.Columns[k].Kind == schemas.Numeric {
		return f.schema.Columns[k].Name
	}
	return ""
}

// recallForm returns the format of a column whose first values do not show one, or "" if the file's
// format applies. The user's format comes first, unless it only repeats the table's, as a job file
// does with every import. If the saved format is in doubt, recallForm records an error.
func (f *tableReader) recallForm(name string, old dialects.ColumnForm, first numberSample) string {
	style := &f.fields.decimals
	given := style.given && first.allows(style.form)
	inDoubt := old.Odd != "" || old.Separator != separatorName(f.table.Separator)
	switch {
	case first.decimalComma+first.decimalPoint > 0:
		return ""
	case given && (inDoubt || style.form != f.fields.config.earlier().Numbers):
		return style.form
	case !first.allows(old.Numbers):
		return ""
	case !inDoubt:
		return old.Numbers
	case first.commas+first.points > 0:
		style.doubt = usererr.WithKind(fmt.Errorf("column %s: the numbers can be read in two ways, and "+
			"the column's saved format %s may not apply; specify this file's format with --numbers", name,
			old.Numbers), validate.ErrThousands)
		return old.Numbers
	}
	return ""
}

// allows reports whether a format can read the sampled numbers, all of which look like 1.249 or
// 1,249.
func (v *numberSample) allows(form string) bool {
	return !(form == dialects.NumbersComma && v.points > 0) &&
		!(form == dialects.NumbersPoint && v.commas > 0)
}

// updateColumnForm is like updateForm, but compares only the decimal separators.
func updateColumnForm(c dialects.ColumnForm, shown string) dialects.ColumnForm {
	if sameDecimals(shown, c.Numbers) && !isGrouped(shown) {
		shown = c.Numbers
	}
	if !sameDecimals(shown, c.Numbers) && c.Odd == "" {
		c.Odd = shown
		return c
	}
	return dialects.ColumnForm{Separator: c.Separator, Numbers: shown}
}

// recallFormsOfTexts applies the saved formats to the numbers that a workbook or Parquet file
// stores as text, unless those show another format.
func (f *tableReader) recallFormsOfTexts(rows *typedRows) {
	saved := f.fields.config.earlier().Columns.Map()
	for i, k := range f.columns {
		old, known := saved[f.numericName(i)]
		if !known || f.fields.decimals.given || rows.comma {
			continue
		}
		var first numberSample
		for _, row := range rows.ahead {
			if i < len(row.fields) && !row.isNumber(i) {
				first.addNumber(strings.TrimSpace(row.fields[i]))
			}
		}
		form := cmp.Or(first.form(), old.Numbers)
		f.fields.numbers[k].useOwnForm(form)
		rows.commaIn = slices.DeleteFunc(rows.commaIn, func(field int) bool { return field == i })
		if dialects.HasDecimalComma(form) {
			rows.commaIn = append(rows.commaIn, i)
		}
	}
}
