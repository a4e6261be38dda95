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

// updateForm updates one saved format option, such as the date order, after a file was imported. A
// table saves its usual format and, if a recent file deviated from it, that file's (odd) format.
// The last argument is the imported file's format, or empty if the file did not reveal it. If that
// format matches either saved one, or none is saved, it becomes the only saved format. Otherwise it
// is saved as the odd format.
func updateForm(usual, odd, shown string) (_, _ string) {
	switch {
	case shown == "":
		return usual, odd
	case usual == "", shown == usual, shown == odd:
		return shown, ""
	}
	return usual, shown
}

// updateNumbers updates the table's saved number format after a file was imported. The file matches
// a saved format if it has the same decimal separator and the same field separator. A matching
// format becomes the table's only one. Any other format is saved next to the usual one, until a
// later file shows which of the two applies.
func updateNumbers(d *dialects.Dialect, s numberStyle) {
	agrees := func(separator, form string) bool {
		return form != "" && separator == s.separator &&
			dialects.HasDecimalComma(form) == dialects.HasDecimalComma(s.form)
	}
	switch {
	// A Parquet file, workbook or JSON file does not change the format saved from CSV files, unless
	// the user set its number format explicitly.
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

// updateEncoding updates the table's saved text encoding after a file with the given encoding was
// imported. UTF-8 can be detected reliably, so it clears the saved encoding. If the file is in
// windows-1252 or GBK and the table's usual encoding is the other one, both are saved until a later
// file shows which applies.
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

// updateLabels updates the table's saved words for true and false in a boolean label after a file
// was imported. If the file's words differ from the usual ones, both pairs are saved until a later
// file shows which applies.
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
	// The word for false is unknown, so do not save the word for true either. On its own, it would
	// make later imports read any other text as false.
	if no == "" {
		yes = ""
	}
	d.Positive, d.Negative, d.Odd.Positive, d.Odd.Negative = yes, no, "", ""
}

// readLabel parses a boolean label with the words for true and false that are saved in o. ok is
// false if the label is not valid in that format.
func readLabel(o dialects.OddForms, word string) (value, ok bool) {
	if o.Positive != dialects.StandardLabels {
		return word == o.Positive, word == o.Positive || word == o.Negative
	}
	var x [1]float64
	err := schemas.FromText(&schemas.Column{Kind: schemas.Boolean}, word, x[:])
	return x[0] == 1, err == nil
}

// rulesOut reports whether the file's labels prove that it is not in the given format, which an
// earlier file used instead of the table's usual one. The proof is a label that is valid in the
// usual format but invalid in the given one.
func (w *labelWords) rulesOut(odd dialects.OddForms) bool {
	_, yes := readLabel(odd, w.yes)
	_, no := readLabel(odd, w.no)
	return w.usedYes && !yes || w.usedNo && !no
}

// isAmbiguous reports whether the file's labels can be read in two ways. This is the case if they
// are valid both in the table's usual format and in the given format of an earlier file, but with
// different meanings.
func (w *labelWords) isAmbiguous(odd dialects.OddForms) bool {
	yes, _ := readLabel(odd, w.yes)
	no, _ := readLabel(odd, w.no)
	return !w.rulesOut(odd) && (w.usedYes && !yes || w.usedNo && no)
}

// checkAmbiguous applies when earlier imports into the table used two different formats. It returns
// an error if this file could be in either format, so that the user must specify which.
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
