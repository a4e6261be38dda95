package parse

import (
	"cmp"
	"fmt"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// The code below updates the format options that a table saves between imports. If an imported file
// contradicts the saved format, it may be an exception, or the format may have changed for good.
// The table therefore keeps both its usual format and the deviating ("odd") one. The next file
// whose format is evident, or is set explicitly, decides between them. Until then, a file that
// could be read either way is rejected.

// updateForm returns the new saved values of one format option, such as the date order, after a
// file was imported. Its arguments are:
//
//   - `usual`: the table's usual value
//   - `odd`: a different value that a recent file used, if any
//   - `shown`: the imported file's value, or "" if that is unknown
//
// If `shown` matches a saved value, or no value is saved, it becomes the only saved value.
// Otherwise it replaces `odd`.
func updateForm(usual, odd, shown string) (_, _ string) {
	switch {
	case shown == "":
		return usual, odd
	case usual == "", shown == usual, shown == odd:
		return shown, ""
	}
	return usual, shown
}

// updateNumbers updates the table's saved number formats after a file was imported. If the file's
// decimal and field separators match a saved format, the file's format becomes the only saved one.
// Otherwise it is saved next to the usual format, until a later file shows which of the two
// applies.
func updateNumbers(d *dialects.Dialect, s numberStyle) {
	agrees := func(separator, form string) bool {
		return form != "" && separator == s.separator &&
			dialects.HasDecimalComma(form) == dialects.HasDecimalComma(s.form)
	}
	switch {
	// The file has no field separator, so it is Parquet, a workbook or JSON. The user has not
	// specified a number format either. Keep the number format that was saved from CSV files.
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

// updateEncoding updates the table's saved text encoding after a file was imported. `shown` is that
// file's encoding.
//
// A UTF-8 file clears the saved encoding, because UTF-8 can be detected reliably. If a table's
// files switch between two other encodings, both are saved until the user names one of them for a
// later file.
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

// updateLabels runs after a file was imported. It updates the table's saved pair of words that mean
// true and false in a boolean label. If the file uses a different pair, both pairs are saved until
// a later file shows which one applies.
func updateLabels(d *dialects.Dialect, f *fieldParser) {
	yes, no := f.yes, f.no
	switch w := &f.labels; {
	case w.derived:
		return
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
	// The word that means false is unknown, so do not save the word that means true either. If only
	// that word were saved, later imports would read every other label as false.
	if no == "" {
		yes = ""
	}
	d.Positive, d.Negative, d.Odd.Positive, d.Odd.Negative = yes, no, "", ""
}

// readLabel parses a word as a boolean label. The saved format o says which words mean true and
// false. `ok` is false if the word is neither.
func readLabel(o dialects.OddForms, word string) (value, ok bool) {
	if o.Positive != dialects.StandardLabels {
		return word == o.Positive, word == o.Positive || word == o.Negative
	}
	var x [1]float64
	err := schemas.FromText(&schemas.Column{Kind: schemas.Boolean}, word, x[:])
	return x[0] == 1, err == nil
}

// rulesOut reports whether the file's labels prove that the file is not in the format `odd`. This
// is the case if any label is valid in the table's usual format but not in `odd`.
//
// `odd` is the format of an earlier file that deviated from the usual format.
func (w *labelWords) rulesOut(odd dialects.OddForms) bool {
	_, yes := readLabel(odd, w.yes)
	_, no := readLabel(odd, w.no)
	return w.usedYes && !yes || w.usedNo && !no
}

// isAmbiguous reports whether the file's labels can be read in two ways. A table can have two saved
// formats: its usual one and a deviating one (`odd`). The labels are ambiguous if both formats
// accept them but disagree on which label means true.
func (w *labelWords) isAmbiguous(odd dialects.OddForms) bool {
	yes, _ := readLabel(odd, w.yes)
	no, _ := readLabel(odd, w.no)
	return !w.rulesOut(odd) && (w.usedYes && !yes || w.usedNo && no)
}

// checkAmbiguous returns an error if earlier imports into the table used two different formats and
// this file could be in either. The error asks the user to specify the format.
func (f *fieldParser) checkAmbiguous() error {
	d, s := f.config.earlier(), f.decimals
	either := func(kind error, what, flag, usual, odd string) error {
		return usererr.WithKind(fmt.Errorf("the file's %s can be read in two ways, and previous "+
			"imports into this table used both (first %s, later %s); specify this file's format with --%s",
			what, usual, odd, flag), kind)
	}
	switch {
	case s.doubt != nil:
		return s.doubt
	case d.Odd.Dates != "" && f.times.guessed && f.times.order == "":
		return either(schemas.ErrDates, "dates", "dates", d.Dates, d.Odd.Dates)
	case s.disputed && s.ambiguous:
		return either(validate.ErrThousands, "numbers", "numbers", d.Numbers, d.Odd.Numbers)
	case d.Odd.Encoding != "" && f.config.Encoding == "" && f.config.Decoding.legacy != "":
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
