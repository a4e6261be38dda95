package validate

import (
	"slices"
	"strconv"
	"strings"
)

// ids detects ids that a spreadsheet has corrupted. A spreadsheet keeps 15 digits of a number and
// fills the rest with zeros, or saves the displayed text, such as 4.82630E+15.
type ids struct {
	exponent int      // first line with an id in exponent notation
	line     int      // first line with an id of more than 15 digits
	long     []string // the first few distinct ids with more than 15 digits
	// The `zeros` field counts the digits that follow the 15th digit, over all ids in `long`. If
	// the `kept` flag is false, all these digits are 0.
	zeros int
	// The `kept` flag is true if some id has a non-zero digit after the 15th digit. Such an id
	// cannot have been rounded.
	kept   bool
	number int // first line with an id that is stored as a number and looks rounded
	// float is true if an id is stored in a numeric type that cannot hold all of its digits.
	float bool
}

const (
	keptDigits = 15
	// A spreadsheet replaces every digit after the 15th with 0. minZeros is the number of such
	// zeros, summed over all distinct ids, that is needed to consider the ids rounded. One in ten
	// thousand files with intact ids meets this test by chance.
	minZeros = 4
	// minZerosAfterKept replaces minZeros for a table whose long ids have been intact so far. It is
	// higher, because such a table may receive thousands of small batches, and each could look
	// rounded by chance. The ids are considered rounded in either of these cases:
	//
	//   - Three or more distinct ids (severalIDs) together have at least minZerosAfterKept zeros
	//     after their 15th digits.
	//   - At least minZerosAfterKept distinct ids look rounded.
	minZerosAfterKept = 6
	severalIDs        = 3

	digitsKept = "kept"
	digitsZero = "zero" // the ids look rounded, but the node owner has confirmed them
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

// Rounded records the first line whose id is stored as a number and looks rounded, or 0 if there is
// none. Only workbook and Parquet readers can detect such ids. `float` is true if the numeric type
// cannot hold all digits of the id.
func (c *Column) Rounded(line int, float bool) { c.ids.number, c.ids.float = line, float }

// hasLossyExponent reports whether text is a number in exponent notation that has lost digits. It
// requires a plus sign or a decimal separator, to exclude codes such as 1E234.
func hasLossyExponent(text string) bool {
	at := strings.IndexAny(text, "Ee")
	if at < 1 || !strings.ContainsAny(text, "+.,") {
		return false
	}
	decimals := strings.TrimLeft(text[1:at], ".,")
	power, err := strconv.Atoi(text[at+1:])
	return err == nil && allDigits(decimals) && (power > len(decimals) || power >= keptDigits)
}

// check returns a warning if the column's ids look rounded, and otherwise nil.
//
// It also records in note.Digits whether the table's long ids have been intact so far. Each import
// copies this record from the earlier imports, so it is not lost when those imports are deleted or
// expire.
func (d *ids) check(past *History, asIs bool, note *Note) *Warning {
	note.Digits = past.digits
	found := &Warning{Kind: Rounded, Level: Certain, Hint: "different ids may have become " +
		"identical; export ids as text, and do not save the file from a spreadsheet"}
	switch {
	// An id in exponent notation has lost digits. This always causes a warning, even if the node
	// owner accepted rounded ids in an earlier file.
	case d.exponent > 0:
		found.Line = d.exponent
		found.Message = "this id is written in exponent notation and has lost its last digits"
		return found
	case d.number > 0:
		found.Line, found.Message = d.number, "this number has lost its last digits"
		found.Hint = "export long ids as text"
	case d.kept:
		note.Digits = digitsKept
		return nil
	case d.line == 0, past.digits == digitsKept && d.zeros < 3:
		return nil
	default:
		found.Line = d.line
		found.Message = "all ids of 16 or more digits end in 0, which suggests that a spreadsheet has " +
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

// isCertain reports whether the evidence of rounding is too strong to be chance.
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
