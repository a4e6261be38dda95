package csvwriter

import (
	"regexp"
	"strings"
)

// amountPattern matches a signed number in any supported number format, such as -1.249,50 €.
var amountPattern = regexp.MustCompile(`^[+-]\p{Sc}?(\d{1,3}([ .,'\x{a0}\x{202f}]\d{3})+([.,]\d*)?|` +
	`\d+([.,]\d*)?|[.,]\d+)([eE][+-]?\d+)?([ \x{a0}]?[%\p{Sc}])?$`)

// isFormula reports whether a spreadsheet might evaluate the cell as a formula. It ignores leading
// spaces, because some spreadsheets trim them.
func isFormula(text string) bool {
	if text = strings.TrimLeft(text, " \n"); text == "" {
		return false
	}
	switch text[0] {
	case '=', '@', '\t', '\r':
		return true
	case '+', '-':
		number := isDecimal(text[1:]) || text[1:] == "Inf" // the loss of a run that diverged
		return !number && !amountPattern.MatchString(strings.TrimRight(text, " "))
	}
	return false
}

// isDecimal reports whether text consists of digits and at most one point or comma. This quick test
// saves matching most numbers against the regular expression amountPattern.
func isDecimal(text string) bool {
	signs := 0
	for i := range len(text) {
		if c := text[i]; c == '.' || c == ',' {
			signs++
		} else if c < '0' || c > '9' {
			return false
		}
	}
	return signs <= 1 && len(text) > signs
}
