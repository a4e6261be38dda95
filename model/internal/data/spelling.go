package data

import "strings"

// Folded returns what all spellings of a category have in common: they may differ in case, and in
// the number and kind of the blanks between their words.
func Folded(word string) string {
	return strings.ToLower(strings.ToUpper(strings.Join(strings.Fields(Composed(word)), " ")))
}

// Folds reports whether the spellings of a category are one value in a column. Classes of the
// label, keys and ids are always compared exactly.
func Folds(s *Schema, c *Column) bool { return c.Kind == Category && !c.Key && c.Name != s.Label }
