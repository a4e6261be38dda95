package schemas

import "strings"

// IsMissingWord reports whether programs write a missing value with this word. No number, date or
// boolean is written this way.
func IsMissingWord(text string) bool {
	if text == "" || !strings.ContainsRune(`nN#\`, rune(text[0])) {
		// most values end here, without a look at their other letters
		return false
	}
	switch strings.ToUpper(text) {
	case "NA", "N/A", "#N/A", "NULL", `\N`, "NAN", "NONE", "NIL":
		return true
	}
	return false
}

// IsBoolean reports whether a boolean column accepts a text.
func IsBoolean(text string) bool {
	return text != "" && FromText(&Column{Kind: Boolean}, text, make([]float64, 1)) == nil
}

// QuotedList returns Quoted words, separated by commas.
func QuotedList(names []string) string {
	var all []string
	for _, name := range names {
		all = append(all, Quoted(name))
	}
	return strings.Join(all, ", ")
}

// MaxWordBytes is the number of bytes from which a value is a text, and no new category.
const MaxWordBytes = 256
