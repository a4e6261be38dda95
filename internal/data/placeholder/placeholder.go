// Package placeholder has the words that hold the places of removed categories and ids in a table's
// schema. Stored rows have numbers for words, so no word may move. People never see a placeholder.
package placeholder

import (
	"slices"
	"strconv"
	"strings"
)

// mark is a noncharacter: Unicode keeps it for use inside programs, so no text has it by accident.
const mark = "\ufdd0"

// Word returns placeholder number n.
func Word(n int) string { return mark + strconv.Itoa(n) }

// Is reports whether a word is a placeholder.
func Is(word string) bool { return strings.HasPrefix(word, mark) }

// Without returns a list without its placeholders; the list itself if it has none.
func Without(words []string) []string {
	if !slices.ContainsFunc(words, Is) {
		return words
	}
	return slices.DeleteFunc(slices.Clone(words), Is)
}
