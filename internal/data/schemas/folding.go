package schemas

import (
	"slices"
	"strings"
)

// Folded returns the normalised form of a category, for comparisons that ignore case and
// differences in whitespace.
func Folded(word string) string {
	return strings.ToLower(strings.ToUpper(strings.Join(strings.Fields(Composed(word)), " ")))
}

// FoldedIn is like Folded, but also ignores the width of characters if s.FoldWidth is set.
func FoldedIn(s *Schema, word string) string {
	if s.FoldWidth {
		word = Narrow(word)
	}
	return Folded(word)
}

// Narrow replaces full-width letters, digits and punctuation with their ASCII forms.
func Narrow(word string) string {
	return strings.Map(func(r rune) rune {
		if r >= '！' && r <= '～' {
			return r - '！' + '!'
		}
		return r
	}, word)
}

// Folds reports whether column c matches categories regardless of case and whitespace. Label
// classes, keys and ids are always compared exactly.
func Folds(s *Schema, c *Column) bool { return c.Kind == Category && !c.Key && c.Name != s.Label }

// asListed returns v with every category spelled as in the column's list. It replaces categories
// that differ from a listed one only as FoldedIn allows. It does not modify v.
func (c *Column) asListed(s *Schema, v *Values) *Values {
	var first map[string]string // maps a normalised category to its spelling in c.Categories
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
				first[FoldedIn(s, word)] = word
			}
		}
		if word, has := first[FoldedIn(s, text)]; has && v.Texts != nil {
			out.Texts[k] = word
		} else if has {
			out.Mixed[k] = word
		}
	}
	return out
}
