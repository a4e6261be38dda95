package parse

import (
	"fmt"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// labelWords parses a boolean label using the words for true and false that were saved from earlier
// imports. It stops doing so if the file turns out to use standard boolean values. Both words must
// have been saved. With only one, any other text would be accepted as its opposite, even in a file
// that never uses the saved word.
type labelWords struct {
	yes, no string // the saved values for true and false; empty if they do not apply
	usedYes bool
	usedNo  bool
	// standard is a vote among the sampled rows: +1 for each row that suggests standard boolean
	// values, and -1 for each row that suggests the saved values.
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

// means reads the two saved label values as standard booleans. It reports whether w.yes then equals
// the first argument and w.no the second.
func (w *labelWords) means(yes, no bool) bool {
	ordinary := dialects.OddForms{Positive: dialects.StandardLabels}
	first, known := readLabel(ordinary, w.yes)
	second, alsoKnown := readLabel(ordinary, w.no)
	return known && alsoKnown && first == yes && second == no
}

// peek updates w.standard with the label of a row sampled from the start of the file.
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
	// The file probably uses a different label coding, for example 0 where the saved values are 1
	// and 2.
	if schemas.IsBoolean(text) && (schemas.IsBoolean(w.yes) || schemas.IsBoolean(w.no)) {
		w.conflict = err
	}
	return "", err
}
