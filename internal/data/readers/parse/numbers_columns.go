package parse

import (
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
)

// ColumnForms returns the number format of each field, if the first rows have a decimal comma in
// some columns and a decimal point in others. A format is "" if the file's format applies, as it
// does to all fields of an ordinary file. Call it once, before the first row is read.
//
// All fields count, so that a draft and an import decide alike, whichever columns they read.
func (t *Table) ColumnForms() []string {
	samples := make([]numberSample, len(t.Header))
	t.LookAhead(func(row []string) {
		for i := range samples {
			samples[i].addNumber(strings.TrimSpace(row[i]))
		}
	})
	forms := make([]string, len(samples))
	for i := range samples {
		forms[i] = samples[i].form()
	}
	hasPoint := func(form string) bool { return form != "" && !dialects.HasDecimalComma(form) }
	if !slices.ContainsFunc(forms, dialects.HasDecimalComma) || !slices.ContainsFunc(forms, hasPoint) {
		clear(forms)
	}
	for i := 0; t.typed != nil && i < len(forms); i++ {
		// The point of a typed number says nothing about the column's text cells.
		if hasPoint(forms[i]) {
			forms[i] = ""
		} else if forms[i] != "" {
			t.typed.commaIn = append(t.typed.commaIn, i)
		}
	}
	return forms
}

// useOwnForm makes the parser keep a format from Table.ColumnForms, unless the file's format has
// the same decimal separator.
func (n *numberParser) useOwnForm(form string) {
	if form == "" || dialects.HasDecimalComma(form) == dialects.HasDecimalComma(n.form) {
		return
	}
	n.form = form
	n.own = true
	if form == dialects.NumbersPoint {
		n.form = "" // see setNumberForm
	}
}
