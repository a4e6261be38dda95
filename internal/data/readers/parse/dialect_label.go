package parse

import (
	"fmt"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// usualWords reads a boolean label by the two words of earlier files, until the file shows that it
// has ordinary words. Both are needed: on a day without the one, any word could pass as the other.
type usualWords struct {
	yes, no  string // empty if they do not apply
	usedYes  bool
	usedNo   bool
	ordinary int // first rows with other words that need no setting, less those with only these
	conflict error
}

// alike returns the remembered word that a label equals but for case, if both remembered words are
// ordinary ones. Otherwise Nein would be false in a table where nein counts as true.
func (w *usualWords) alike(text string) string {
	for _, own := range []string{w.yes, w.no} {
		if text != own && strings.EqualFold(text, own) && schemas.IsBoolean(w.yes) && schemas.IsBoolean(w.no) {
			return own
		}
	}
	return text
}

// mean reports whether the remembered words for true and false are ordinary words for these values.
func (w *usualWords) mean(yes, no bool) bool {
	ordinary := dialects.OddForms{Positive: dialects.StandardLabels}
	first, known := readLabel(ordinary, w.yes)
	second, alsoKnown := readLabel(ordinary, w.no)
	return known && alsoKnown && first == yes && second == no
}

// foresee looks at the label of one of the first rows.
func (w *usualWords) foresee(text string) {
	if w.yes == "" {
		return
	}
	text = w.alike(schemas.Composed(text))
	switch own := text == w.yes || text == w.no; {
	case own && (!schemas.IsBoolean(text) || w.mean(false, true)):
		w.ordinary--
	case !own && schemas.IsBoolean(text):
		w.ordinary++
	}
}

// read returns a label in words that need no setting.
func (w *usualWords) read(text string) (string, error) {
	text = w.alike(text)
	own := text == w.yes || text == w.no
	switch {
	case w.ordinary > 0, !own && !w.usedYes && !w.usedNo && w.ordinary == 0 && schemas.IsBoolean(text):
		w.yes, w.no = "", ""
		return text, nil
	case own:
		w.usedYes, w.usedNo = w.usedYes || text == w.yes, w.usedNo || text == w.no
		return fmt.Sprint(text == w.yes), nil
	case schemas.IsBoolean(text) && w.mean(true, false):
		return text, nil
	}
	err := usererr.WithKind(fmt.Errorf("%s is neither %s, which counts as true, nor %s", schemas.Quoted(text),
		schemas.Quoted(w.yes), schemas.Quoted(w.no)), validate.ErrLabelWords)
	if schemas.IsBoolean(text) && (schemas.IsBoolean(w.yes) || schemas.IsBoolean(w.no)) { // such as 0 after 1 and 2
		w.conflict = err
	}
	return "", err
}
