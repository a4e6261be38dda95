package parse

import (
	"fmt"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// labelWords reads a boolean label by the two words of earlier files, until the file shows that it
// has ordinary words. Both are needed: on a day without the one, any word could pass as the other.
type labelWords struct {
	yes, no  string // empty if they do not apply
	usedYes  bool
	usedNo   bool
	standard int // first rows with other words that need no setting, less those with only these
	conflict error
}

// matchCase returns the remembered word that a label equals but for case, if both remembered words
// are ordinary ones. Otherwise Nein would be false in a table where nein counts as true.
func (w *labelWords) matchCase(text string) string {
	for _, own := range []string{w.yes, w.no} {
		if text != own && strings.EqualFold(text, own) && schemas.IsBoolean(w.yes) &&
			schemas.IsBoolean(w.no) {
			return own
		}
	}
	return text
}

// means reports whether the remembered words for true and false are ordinary words for these
// values.
func (w *labelWords) means(yes, no bool) bool {
	ordinary := dialects.OddForms{Positive: dialects.StandardLabels}
	first, known := readLabel(ordinary, w.yes)
	second, alsoKnown := readLabel(ordinary, w.no)
	return known && alsoKnown && first == yes && second == no
}

// peek looks at the label of one of the first rows.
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

// read returns a label in words that need no setting.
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
	err := usererr.WithKind(fmt.Errorf("%s is neither %s, which counts as true, nor %s",
		schemas.Quoted(text), schemas.Quoted(w.yes), schemas.Quoted(w.no)), validate.ErrLabelWords)
	// such as 0 after 1 and 2
	if schemas.IsBoolean(text) && (schemas.IsBoolean(w.yes) || schemas.IsBoolean(w.no)) {
		w.conflict = err
	}
	return "", err
}
