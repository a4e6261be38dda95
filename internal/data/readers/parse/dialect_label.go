package parse

import (
	"fmt"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// labelWords parses a boolean label that uses custom words for true and false. The table saved
// these words during earlier imports. They are ignored if the file turns out to use standard
// boolean values.
//
// The words are used only if both are known. If only the word for true were known, every other text
// would be read as false, even in a file that does not use the custom words.
type labelWords struct {
	yes, no string // the words for true and false from earlier imports; empty if unused
	usedYes bool
	usedNo  bool
	// `standard` is positive if the file seems to use standard booleans for its label. Each of the
	// file's first rows casts a vote: +1 for standard booleans, or -1 for the custom words from
	// earlier imports.
	standard int
	conflict error
	derived  bool // the schema reads the label, so the file says nothing about the saved words
}

// matchCase returns the table's custom word for true or false if `text` differs from that word only
// in case. Otherwise "Nein" would be read as false in a table where "nein" means true. It does so only
// if both custom words are also standard booleans. A difference in spaces never counts.
func (w *labelWords) matchCase(text string) string {
	for _, own := range []string{w.yes, w.no} {
		if schemas.SingleSpaced(text) == schemas.SingleSpaced(own) ||
			strings.EqualFold(text, own) && schemas.IsBoolean(w.yes) && schemas.IsBoolean(w.no) {
			return own
		}
	}
	return text
}

// means reports whether the table's two custom words are standard booleans with the given values.
// `yes` is the expected value of the word for true, and `no` is that of the word for false. For
// example, means(false, true) detects a table that uses "no" for true and "yes" for false.
func (w *labelWords) means(yes, no bool) bool {
	ordinary := dialects.OddForms{Positive: dialects.StandardLabels}
	first, known := readLabel(ordinary, w.yes)
	second, alsoKnown := readLabel(ordinary, w.no)
	return known && alsoKnown && first == yes && second == no
}

// peek inspects the label of one of the file's first rows. It records whether the label suggests
// standard boolean values or the custom words from earlier imports.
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
	// The file probably encodes labels differently from earlier imports. For example, it has the
	// label 0, but earlier imports used 1 and 2. The rows read so far may then have the wrong
	// labels, so record a conflict, which rejects the whole file.
	if schemas.IsBoolean(text) && (schemas.IsBoolean(w.yes) || schemas.IsBoolean(w.no)) {
		w.conflict = err
	}
	return "", err
}
