package parse

import (
	"fmt"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// labelWords parses a boolean label using the two values (for true and false) saved from earlier
// imports, until the file turns out to use standard boolean values. Both values must be known.
// Otherwise, in a file that lacks the one known value, any text would be accepted as its opposite.
type labelWords struct {
	yes, no string // the saved values for true and false; empty if they do not apply
	usedYes bool
	usedNo  bool
	// sampled rows that suggest standard boolean values, minus those that suggest the saved values
	standard int
	conflict error
}

// matchCase returns the saved value that equals text case-insensitively, provided that both saved
// values are standard booleans. Otherwise it returns text. Without this, "Nein" would be read as
// false in a table where "nein" means true.
func (w *labelWords) matchCase(text string) string {
	for _, own := range []string{w.yes, w.no} {
		if text != own && strings.EqualFold(text, own) && schemas.IsBoolean(w.yes) &&
			schemas.IsBoolean(w.no) {
			return own
		}
	}
	return text
}

// means reports whether the saved values for true and false, when read as standard booleans,
// evaluate to yes and no respectively.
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
