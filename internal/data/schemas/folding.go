package schemas

import (
	"slices"
	"strings"
)

// Folded returns what all spellings of a category have in common: they may differ in case, and in
// the number and kind of the blanks between their words.
func Folded(word string) string {
	return strings.ToLower(strings.ToUpper(strings.Join(strings.Fields(Composed(word)), " ")))
}

// Folds reports whether the spellings of a category are one value in a column. Classes of the
// label, keys and ids are always compared exactly.
func Folds(s *Schema, c *Column) bool { return c.Kind == Category && !c.Key && c.Name != s.Label }

// asListed returns values in which other spellings of a category are replaced by the column's.
func (c *Column) asListed(v *Values) *Values {
	var first map[string]string // the column's spelling, by folded form
	out := v
	for k := range v.Len() {
		text := ""
		if v.Texts != nil {
			text = v.Texts[k]
		} else if v.Mixed != nil {
			text, _ = v.Mixed[k].(string)
		}
		if text == "" || c.listed(strings.TrimSpace(text)) >= 0 {
			continue
		}
		if first == nil {
			first, out = map[string]string{}, &Values{Mixed: slices.Clone(v.Mixed),
				Texts: slices.Clone(v.Texts)}
			for _, word := range slices.Backward(c.Categories) {
				first[Folded(word)] = word
			}
		}
		if word, has := first[Folded(text)]; has && v.Texts != nil {
			out.Texts[k] = word
		} else if has {
			out.Mixed[k] = word
		}
	}
	return out
}
