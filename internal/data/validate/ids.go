package validate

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
	long     []string // different long ids, up to minZerosAfterKept
	zeros    int      // their digits after the 15th
	kept     bool     // whether one such digit is not 0
	number   int      // first line with an id that is stored as a number, and looks rounded
	float    bool     // whether the type of that number cannot hold its digits
}

const (
	keptDigits = 15
	// minZeros is the number of last digits that are all 0 in one file of ten thousand by chance.
	minZeros = 4
	// A table whose ids have kept their digits may get thousands of small batches, so it needs more:
	// so many zeros in severalIDs different ids, or so many ids.
	minZerosAfterKept = 6
	severalIDs        = 3

	digitsKept = "kept"
	digitsZero = "zero" // the owner has confirmed ids that look rounded
)

func (d *ids) observe(line int, text string) {
	if len(text) < len("1E+11") || !isDigit(text[0]) {
		return
	}
	if !isDigit(text[1]) {
		if d.exponent == 0 && hasLossyExponent(text) {
			d.exponent = line
		}
		return
	}
	if d.kept && len(d.long) == minZerosAfterKept || len(text) <= keptDigits {
		return
	}
	if text = strings.TrimSuffix(text, ".0"); len(text) <= keptDigits || !allDigits(text) {
		return
	}
	if d.line == 0 {
		d.line = line
	}
	d.kept = d.kept || strings.Trim(text[keptDigits:], "0") != ""
	if len(d.long) < minZerosAfterKept && !slices.Contains(d.long, text) {
		d.long, d.zeros = append(d.long, strings.Clone(text)), d.zeros+len(text)-keptDigits
	}
}

// Rounded takes the first line whose id is stored as a number that looks rounded, or 0. Only the
// reader of a workbook or a Parquet file knows that. float says that its type is too short for it.
func (c *Column) Rounded(line int, float bool) { c.ids.number, c.ids.float = line, float }

// hasLossyExponent reports whether a text is a number with an exponent that stands for lost digits.
// The sign of the exponent, or a point, tells it from a code such as 1E234.
func hasLossyExponent(text string) bool {
	at := strings.IndexAny(text, "Ee")
	if at < 1 || !strings.ContainsAny(text, "+.,") {
		return false
	}
	decimals := strings.TrimLeft(text[1:at], ".,")
	power, err := strconv.Atoi(text[at+1:])
	return err == nil && allDigits(decimals) && (power > len(decimals) || power >= keptDigits)
}

// check returns the warning about the ids, or nil. The note repeats what the past knows, since the
// import that has shown it may be deleted or expire.
func (d *ids) check(past *History, asIs bool, note *Note) *Warning {
	note.Digits = past.digits
	found := &Warning{Kind: Rounded, Level: Certain, Hint: "different ids may have become one, " +
		"so export them as texts, and do not save the file in a spreadsheet"}
	switch {
	case d.exponent > 0: // no later file may be like this one
		found.Line = d.exponent
		found.Message = "this id is written with an exponent, and has lost its last digits"
		return found
	case d.number > 0:
		found.Line, found.Message = d.number, "this number has lost its last digits"
		found.Hint = "export long ids as texts"
	case d.kept:
		note.Digits = digitsKept
		return nil
	case d.line == 0, past.digits == digitsKept && d.zeros < 3:
		return nil
	default:
		found.Line = d.line
		found.Message = "all its ids of 16 or more digits end in 0, as when a spreadsheet has " +
			"rounded them"
	}
	if past.digits == digitsZero {
		return nil
	}
	if !d.isCertain(past) {
		found.Level = Possible
		if d.number > 0 {
			found.Message = "this number may have lost its last digits"
		}
	}
	if asIs {
		note.Digits = digitsZero
	}
	return found
}

// isCertain reports whether chance cannot explain that the ids look rounded.
func (d *ids) isCertain(past *History) bool {
	switch {
	case d.float:
		return true
	case past.digits != digitsKept:
		return d.number > 0 || d.zeros >= minZeros
	}
	return len(d.long) == minZerosAfterKept ||
		!d.kept && len(d.long) >= severalIDs && d.zeros >= minZerosAfterKept
}
