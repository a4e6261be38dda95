package parse

import (
	"fmt"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// labelWords parses a boolean label with the custom words for true and false that the table saved
// from earlier imports. If the file turns out to use standard boolean values, the saved words are
// dropped.
//
// The table must have saved both words. If it had only the word for true, any other text would be
// read as false, even in a file that never uses the saved word.
type labelWords struct {
	yes, no string // the saved values for true and false; empty if they do not apply
	usedYes bool
	usedNo  bool
	// standard is positive if the file's first rows suggest standard boolean labels, and negative
	// if they suggest the words saved from earlier imports. Each row adds or subtracts at most 1.
	standard int
	conflict error
}

// matchCase corrects the letter case of text to that of a saved label value. It does so only if
// both saved values are also standard booleans, and otherwise returns text unchanged. Without this,
// "Nein" would be read as false in a table where "nein" means true.
func (w *labelWords) matchCase(text string) string {
	for _, own := range []string{w.yes, w.no} {
		if text != own && strings.EqualFold(text, own) && schemas.IsBoolean(w.yes) &&
			schemas.IsBoolean(w.no) {
			return own
		}
	}
	return text
}

// means reports whether the saved words for true and false, when read as standard booleans, have
// the two given values. For example, means(false, true) holds if the saved word for true is "no"
// and the saved word for false is "yes".
func (w *labelWords) means(yes, no bool) bool {
	ordinary := dialects.OddForms{Positive: dialects.StandardLabels}
	first, known := readLabel(ordinary, w.yes)
	second, alsoKnown := readLabel(ordinary, w.no)
	return known && alsoKnown && first == yes && second == no
}

// peek takes the label of one of the file's first rows, and counts it as evidence for either
// standard boolean values or the words saved from earlier imports.
func (w *labelWords) peek(text string) {
	if w.yes == "" {
		return
	}
	text = w.matchCase(schemas.Composed(text))
	switch own := text == w.yes || text == w.no; {
	case own && (!schemas.IsBoolean(text) || w.means(false, true)):
		w.standard--
	case !own && schemas.IsBoolean(text):
		w.standard++
	}
}

// read translates a label to a standard boolean value, such as "true" or "false".
func (w *labelWords) read(text string) (string, error) {
	text = w.matchCase(text)
	own := text == w.yes || text == w.no
	switch {
	case w.standard > 0,
		!own && !w.usedYes && !w.usedNo && w.standard == 0 && schemas.IsBoolean(text):
		w.yes, w.no = "", ""
		return text, nil
	case own:
		w.usedYes, w.usedNo = w.usedYes || text == w.yes, w.usedNo || text == w.no
		return fmt.Sprint(text == w.yes), nil
	case schemas.IsBoolean(text) && w.means(true, false):
		return text, nil
	}
	err := usererr.WithKind(fmt.Errorf("%s is neither %s (true) nor %s (false)",
		schemas.Quoted(text), schemas.Quoted(w.yes), schemas.Quoted(w.no)), validate.ErrLabelWords)
	// The file probably encodes labels differently from earlier imports. For example, it has a 0
	// although the saved values are 1 and 2. Rows that were already read may be wrong, so record a
	// conflict that rejects the whole file.
	if schemas.IsBoolean(text) && (schemas.IsBoolean(w.yes) || schemas.IsBoolean(w.no)) {
		w.conflict = err
	}
	return "", err
}
