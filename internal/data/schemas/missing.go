package schemas

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// IsMissingWord reports whether text is a common missing-value marker, such as NA or NULL. No
// marker is a valid number, date or boolean.
func IsMissingWord(text string) bool {
	if text == "" || text[0] != 'n' && text[0] != 'N' && text[0] != '#' && text[0] != '\\' {
		// Fast path: the first byte rules out most values.
		return false
	}
	switch strings.ToUpper(text) {
	case "NA", "N/A", "#N/A", "NULL", `\N`, "NAN", "NONE", "NIL":
		return true
	}
	return IsErrorCell(text)
}

// IsErrorCell reports whether a trimmed cell is the error value of a spreadsheet's formula. A
// workbook stores these in English, but a CSV export has the language of the program.
func IsErrorCell(text string) bool {
	if text == "" || text[0] != '#' {
		return false
	}
	switch text {
	case "#N/A", "#DIV/0!", "#VALUE!", "#REF!", "#NAME?", "#NUM!", "#NULL!", "#SPILL!", "#CALC!",
		"#FIELD!", "#BLOCKED!", "#CONNECT!", "#BUSY!", "#UNKNOWN!", "#GETTING_DATA", "#ERROR!",
		"#NV", "#WERT!", "#BEZUG!", "#ZAHL!", "#VALEUR!", "#NOM?", "#NOMBRE!",
		"#N/D", "#¡DIV/0!", "#¡VALOR!", "#¡REF!", "#¡NUM!", "#¿NOMBRE?":
		return true
	}
	return false
}

// IsMissingError reports whether column c reads a trimmed cell as missing because it is an error
// value. Such a cell is an ordinary value in a key, and in a column that lists it.
func IsMissingError(c *Column, text string) bool {
	return IsErrorCell(text) && !c.Key && !slices.Contains(c.Categories, text) && !Declares(c, text)
}

// IsFailure reports whether a trimmed cell is the error value of a broken formula. That excludes
// #N/A, with which a lookup says that it found nothing.
func IsFailure(text string) bool {
	return IsErrorCell(text) && text != "#N/A" && text != "#NV" && text != "#N/D"
}

// IsUnknown reports whether a trimmed cell is a failure in a column whose empty cells mean "no".
// Such a cell is not empty, because it hides the answer.
func IsUnknown(c *Column, text string) bool {
	return (c.Filled || c.Cancelled) && IsFailure(text) && IsMissingError(c, text)
}

// unknown returns the value of a cell for which IsUnknown is true. A cancelled column has none,
// because a missing value would count the line as a sale.
func (c *Column) unknown(text string) (float64, error) {
	switch {
	case c.Cancelled:
		return 0, fmt.Errorf("the error cell %s does not say whether the line is cancelled", text)
	case c.Required:
		return 0, fmt.Errorf("the error cell %s does not say whether the cell is filled", text)
	}
	return math.NaN(), nil
}

// IsBoolean reports whether text is a valid value for a boolean column.
func IsBoolean(text string) bool {
	return text != "" && FromText(&Column{Kind: Boolean}, text, make([]float64, 1)) == nil
}

// QuotedList formats each name with [Quoted] and joins them with commas.
func QuotedList(names []string) string {
	var all []string
	for _, name := range names {
		all = append(all, Quoted(name))
	}
	return strings.Join(all, ", ")
}

// MaxWordBytes limits the length of new categories. A value of this length or more is free text.
const MaxWordBytes = 256
