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
	forms := make([]string, len(t.Header))
	for i, sample := range t.sampleNumbers() {
		forms[i] = sample.form()
	}
	if !isMixed(forms) {
		clear(forms)
	}
	for i := 0; t.typed != nil && i < len(forms); i++ {
		// The point of a typed number says nothing about the column's text cells.
		if hasDecimalPoint(forms[i]) {
			forms[i] = ""
		} else if forms[i] != "" {
			t.typed.commaIn = append(t.typed.commaIn, i)
		}
	}
	return forms
}

// sampleNumbers returns the evidence of the first rows for each field.
func (t *Table) sampleNumbers() []numberSample {
	samples := make([]numberSample, len(t.Header))
	t.LookAhead(func(row []string) {
		for i := range samples {
			samples[i].addNumber(strings.TrimSpace(row[i]))
		}
	})
	return samples
}

func hasDecimalPoint(form string) bool { return form != "" && !dialects.HasDecimalComma(form) }

func isMixed(forms []string) bool {
	return slices.ContainsFunc(forms, dialects.HasDecimalComma) &&
		slices.ContainsFunc(forms, hasDecimalPoint)
}

func sameDecimals(a, b string) bool {
	return dialects.HasDecimalComma(a) == dialects.HasDecimalComma(b)
}

func isGrouped(form string) bool {
	return form == dialects.NumbersGroupedByComma || form == dialects.NumbersGroupedByPoint
}

// useOwnForm makes the parser keep a column's own format, unless that is "". It keeps the file's
// format instead if that only adds a thousands separator.
func (n *numberParser) useOwnForm(form string) {
	if form == "" {
		return
	}
	n.own = true
	switch {
	case isGrouped(n.form) && sameDecimals(form, n.form):
	case form == dialects.NumbersPoint:
		n.form = "" // see setNumberForm
	default:
		n.form = form
	}
}
