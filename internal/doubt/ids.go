package doubt

import (
	"slices"
	"strconv"
	"strings"
)

// ids looks for ids that went through a spreadsheet. It keeps 15 digits of a number and fills the
// rest with zeros, or saves what it shows, such as 4.82630E+15.
type ids struct {
	exponent int      // first line with such a form
	line     int      // first line with a long id
	long     []string // different long ids, until zeros are enough
	zeros    int      // their digits after the 15th
	kept     bool     // whether one such digit is not 0
}

const (
	keptDigits = 15
	// sureZeros is the number of last digits that are all 0 in one file of ten thousand by chance.
	sureZeros = 4

	digitsKept = "kept"
	digitsZero = "zero" // the owner has confirmed that the ids end so
)

func (d *ids) see(line int, text string) {
	if len(text) < len("1E+11") || !isDigit(text[0]) {
		return
	}
	if !isDigit(text[1]) {
		if d.exponent == 0 && shortened(text) {
			d.exponent = line
		}
		return
	}
	if d.kept || len(text) <= keptDigits {
		return
	}
	if text = strings.TrimSuffix(text, ".0"); len(text) <= keptDigits || !allDigits(text) {
		return
	}
	if d.line == 0 {
		d.line = line
	}
	if d.kept = strings.Trim(text[keptDigits:], "0") != ""; !d.kept && d.zeros < sureZeros &&
		!slices.Contains(d.long, text) {
		d.long, d.zeros = append(d.long, strings.Clone(text)), d.zeros+len(text)-keptDigits
	}
}

// shortened reports whether a text is a number with an exponent that stands for lost digits. The
// sign of the exponent, or a point, tells it from a code such as 1E234.
func shortened(text string) bool {
	at := strings.IndexAny(text, "Ee")
	if at < 1 || !strings.ContainsAny(text, "+.,") {
		return false
	}
	decimals := strings.TrimLeft(text[1:at], ".,")
	power, err := strconv.Atoi(text[at+1:])
	return err == nil && allDigits(decimals) && (power > len(decimals) || power >= keptDigits)
}

func (d *ids) judge(past *Past, asIs bool, note *Note) *Doubt {
	const cure = "different ids may have become one, so export them as texts, " +
		"and do not save the file in a spreadsheet"
	switch {
	case d.exponent > 0:
		return &Doubt{Kind: Rounded, Level: Sure, Line: d.exponent, Cure: cure,
			What: "this id is written with an exponent, and has lost its last digits"}
	case d.kept:
		note.Digits = digitsKept
		return nil
	case d.line == 0, past.digits == digitsZero, past.digits == digitsKept && d.zeros < 3:
		return nil
	}
	level := Possible
	if d.zeros >= sureZeros {
		level = Sure
	}
	if asIs {
		note.Digits = digitsZero
	}
	return &Doubt{Kind: Rounded, Level: level, Line: d.line, Cure: cure,
		What: "all its ids of 16 or more digits end in 0, as when a spreadsheet has rounded them"}
}
