package parse

import (
	"cmp"
	"fmt"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// A file that contradicts a table's memory is either an exception or the first of a changed export,
// and only the next file can tell. So the table keeps both forms. The next file that shows a form,
// or is given one by a setting, decides. One that could be read both ways is refused.

// updateForm returns the usual and the odd form after a file has shown one, or none.
func updateForm(usual, odd, shown string) (_, _ string) {
	switch {
	case shown == "":
		return usual, odd
	case usual == "", shown == usual, shown == odd:
		return shown, ""
	}
	return usual, shown
}

// updateNumbers is updateForm for numbers. Forms agree if they have the same decimal sign, and
// files the same separator.
func updateNumbers(d *dialects.Dialect, s numberStyle) {
	agrees := func(separator, form string) bool {
		return form != "" && separator == s.separator &&
			dialects.HasDecimalComma(form) == dialects.HasDecimalComma(s.form)
	}
	switch {
	case s.separator == "" && !s.given && d.Separator != "": // it is no CSV
	case d.Numbers == "":
		d.Separator, d.Numbers = s.separator, s.form
	case s.form == "" || s.unconfirmed:
	case agrees(d.Separator, d.Numbers), agrees(d.Odd.Separator, d.Odd.Numbers):
		d.Separator, d.Numbers, d.Odd.Separator, d.Odd.Numbers = s.separator, s.form, "", ""
	default:
		d.Odd.Separator, d.Odd.Numbers = s.separator, s.form
	}
}

// updateEncoding is updateForm for the encodings that a file does not show for sure.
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

// updateLabels is updateForm for the words of a label.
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
	if no == "" { // see labelWords
		yes = ""
	}
	d.Positive, d.Negative, d.Odd.Positive, d.Odd.Negative = yes, no, "", ""
}

// readLabel reads a word as the odd file would.
func readLabel(o dialects.OddForms, word string) (value, ok bool) {
	if o.Positive != dialects.StandardLabels {
		return word == o.Positive, word == o.Positive || word == o.Negative
	}
	var x [1]float64
	err := schemas.FromText(&schemas.Column{Kind: schemas.Boolean}, word, x[:])
	return x[0] == 1, err == nil
}

// rulesOut reports whether the file has a remembered word that the odd file could not have.
func (w *labelWords) rulesOut(odd dialects.OddForms) bool {
	_, yes := readLabel(odd, w.yes)
	_, no := readLabel(odd, w.no)
	return w.usedYes && !yes || w.usedNo && !no
}

// isAmbiguous reports whether the file's labels would be others in the words of the odd file.
func (w *labelWords) isAmbiguous(odd dialects.OddForms) bool {
	yes, _ := readLabel(odd, w.yes)
	no, _ := readLabel(odd, w.no)
	return !w.rulesOut(odd) && (w.usedYes && !yes || w.usedNo && no)
}

// checkAmbiguous returns an error if the file was read by a remembered form, but could as well have
// the odd one.
func (f *fieldParser) checkAmbiguous() error {
	d, s := f.config.earlier(), f.decimals
	either := func(kind error, what, flag, usual, odd string) error {
		return usererr.WithKind(fmt.Errorf("its %s can be read in two ways, and the table's "+
			"files disagree: earlier ones had %s, and then one had %s; say with --%s how this "+
			"one is written", what, usual, odd, flag), kind)
	}
	switch {
	case d.Odd.Dates != "" && f.times.guessed && f.times.order == "":
		return either(schemas.ErrDates, "dates", "dates", d.Dates, d.Odd.Dates)
	case s.disputed && s.ambiguous:
		return either(validate.ErrThousands, "numbers", "numbers", d.Numbers, d.Odd.Numbers)
	case d.Odd.Encoding != "" && f.config.Encoding == "" && f.config.Sample.given != "" &&
		guessEncoding(f.config.Sample.lines) != f.config.Sample.given:
		return either(validate.ErrEncoding, "letters", "encoding", d.Encoding, d.Odd.Encoding)
	case d.Odd.Positive != "" && f.labels.isAmbiguous(d.Odd):
		other := dialects.FlagText("positive", d.Odd.Positive)
		if d.Odd.Positive == dialects.StandardLabels {
			other = "ordinary labels"
		}
		return either(validate.ErrLabelWords, "labels", "positive", d.Positive+" for true", other)
	}
	return nil
}
