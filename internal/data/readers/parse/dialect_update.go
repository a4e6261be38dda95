package parse

import (
	"cmp"
	"fmt"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// This file updates the format options that a table saves between imports. A file that contradicts
// the saved format is either a one-off or the first file of a changed export, and only the next
// file can show which. The table therefore keeps both the usual format and the deviating ("odd")
// one. The next file whose format is evident, or is set explicitly, settles the question. A file
// that could be read either way is rejected.

// updateForm returns the table's new usual and deviating (odd) formats after a file was imported.
// The shown argument is that file's format, or empty if the file did not reveal it.
func updateForm(usual, odd, shown string) (_, _ string) {
	switch {
	case shown == "":
		return usual, odd
	case usual == "", shown == usual, shown == odd:
		return shown, ""
	}
	return usual, shown
}

// updateNumbers is like updateForm for the number format. Two files agree if they have the same
// decimal separator and the same field separator.
func updateNumbers(d *dialects.Dialect, s numberStyle) {
	agrees := func(separator, form string) bool {
		return form != "" && separator == s.separator &&
			dialects.HasDecimalComma(form) == dialects.HasDecimalComma(s.form)
	}
	switch {
	// a non-CSV file does not change the saved CSV format
	case s.separator == "" && !s.given && d.Separator != "":
	case d.Numbers == "":
		d.Separator, d.Numbers = s.separator, s.form
	case s.form == "" || s.unconfirmed:
	case agrees(d.Separator, d.Numbers), agrees(d.Odd.Separator, d.Odd.Numbers):
		d.Separator, d.Numbers, d.Odd.Separator, d.Odd.Numbers = s.separator, s.form, "", ""
	default:
		d.Odd.Separator, d.Odd.Numbers = s.separator, s.form
	}
}

// updateEncoding is like updateForm for the text encoding. Only encodings that cannot be detected
// reliably are saved.
func updateEncoding(d *dialects.Dialect, shown string) {
	switch shown {
	case dialects.EncodingUTF8:
		d.Encoding, d.Odd.Encoding = "", ""
	case dialects.EncodingUTF16:
		d.Encoding = cmp.Or(d.Encoding, shown)
	default:
		if d.Encoding == dialects.EncodingUTF16 && shown != "" {
			d.Encoding = ""
		}
		d.Encoding, d.Odd.Encoding = updateForm(d.Encoding, d.Odd.Encoding, shown)
	}
}

// updateLabels is like updateForm for the values that mean true and false in a boolean label.
func updateLabels(d *dialects.Dialect, f *fieldParser) {
	yes, no := f.yes, f.no
	switch w := &f.labels; {
	case yes != "":
	case w.yes == "":
		yes = dialects.StandardLabels
	case w.rulesOut(d.Odd):
		yes, no = w.yes, w.no
	default:
		return
	}
	switch yes {
	case d.Positive:
		no = cmp.Or(no, d.Negative)
	case d.Odd.Positive:
		no = cmp.Or(no, d.Odd.Negative)
	default:
		if d.Positive != "" {
			d.Odd.Positive, d.Odd.Negative = yes, no
			return
		}
	}
	if no == "" { // save both values or neither; see labelWords
		yes = ""
	}
	d.Positive, d.Negative, d.Odd.Positive, d.Odd.Negative = yes, no, "", ""
}

// readLabel parses a label using the values of the deviating format o.
func readLabel(o dialects.OddForms, word string) (value, ok bool) {
	if o.Positive != dialects.StandardLabels {
		return word == o.Positive, word == o.Positive || word == o.Negative
	}
	var x [1]float64
	err := schemas.FromText(&schemas.Column{Kind: schemas.Boolean}, word, x[:])
	return x[0] == 1, err == nil
}

// rulesOut reports whether the file cannot be in the deviating format (odd), because it uses one of
// the table's usual label values that is invalid in that format.
func (w *labelWords) rulesOut(odd dialects.OddForms) bool {
	_, yes := readLabel(odd, w.yes)
	_, no := readLabel(odd, w.no)
	return w.usedYes && !yes || w.usedNo && !no
}

// isAmbiguous reports whether the file's labels are also valid in the deviating format (odd), but
// would have different meanings in it.
func (w *labelWords) isAmbiguous(odd dialects.OddForms) bool {
	yes, _ := readLabel(odd, w.yes)
	no, _ := readLabel(odd, w.no)
	return !w.rulesOut(odd) && (w.usedYes && !yes || w.usedNo && no)
}

// checkAmbiguous returns an error if the file was parsed with the table's usual format but could
// equally be in the deviating format of an earlier file.
func (f *fieldParser) checkAmbiguous() error {
	d, s := f.config.earlier(), f.decimals
	either := func(kind error, what, flag, usual, odd string) error {
		return usererr.WithKind(fmt.Errorf("the file's %s can be read in two ways, and previous "+
			"imports into this table used both (first %s, later %s); specify this file's format with --%s",
			what, usual, odd, flag), kind)
	}
	switch {
	case d.Odd.Dates != "" && f.times.guessed && f.times.order == "":
		return either(schemas.ErrDates, "dates", "dates", d.Dates, d.Odd.Dates)
	case s.disputed && s.ambiguous:
		return either(validate.ErrThousands, "numbers", "numbers", d.Numbers, d.Odd.Numbers)
	case d.Odd.Encoding != "" && f.config.Encoding == "" && f.config.Sample.given != "" &&
		guessEncoding(f.config.Sample.lines) != f.config.Sample.given:
		return either(validate.ErrEncoding, "characters", "encoding", d.Encoding, d.Odd.Encoding)
	case d.Odd.Positive != "" && f.labels.isAmbiguous(d.Odd):
		other := dialects.FlagText("positive", d.Odd.Positive)
		if d.Odd.Positive == dialects.StandardLabels {
			other = "standard boolean labels"
		}
		return either(validate.ErrLabelWords, "labels", "positive", d.Positive+" for true", other)
	}
	return nil
}
