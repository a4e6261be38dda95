package data

import (
	"fmt"

	"choir.example/internal/errkind"
	core "choir.example/model/internal/data"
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

func isBoolean(text string) bool {
	return text != "" && core.FromText(&Column{Kind: Boolean}, text, make([]float64, 1)) == nil
}

// foresee looks at the label of one of the first rows.
func (w *usualWords) foresee(text string) {
	if w.yes == "" {
		return
	}
	text = core.Composed(text)
	switch own := text == w.yes || text == w.no; {
	case own && !isBoolean(text):
		w.ordinary--
	case !own && isBoolean(text):
		w.ordinary++
	}
}

// read returns a label in words that need no setting.
func (w *usualWords) read(text string) (string, error) {
	own := text == w.yes || text == w.no
	switch {
	case w.ordinary > 0, !own && !w.usedYes && !w.usedNo && w.ordinary == 0 && isBoolean(text):
		w.yes, w.no = "", ""
		return text, nil
	case own:
		w.usedYes, w.usedNo = w.usedYes || text == w.yes, w.usedNo || text == w.no
		return fmt.Sprint(text == w.yes), nil
	}
	err := errkind.Of(fmt.Errorf("%s is neither %s, which counts as true, nor %s", core.Quoted(text),
		core.Quoted(w.yes), core.Quoted(w.no)), ErrLabelWords)
	if isBoolean(text) && (isBoolean(w.yes) || isBoolean(w.no)) { // such as 0 after 1 and 2
		w.conflict = err
	}
	return "", err
}
