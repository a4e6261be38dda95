package schemas

import (
	"slices"
	"strconv"
	"strings"
)

// placeholderMark is a Unicode noncharacter, so no text has it by accident.
const placeholderMark = "\ufdd0"

// Placeholder returns placeholder number n. A placeholder replaces a removed category or id in a
// table's schema: stored rows refer to words by index, so no word may move. Users never see one.
func Placeholder(n int) string { return placeholderMark + strconv.Itoa(n) }

// IsPlaceholder reports whether a word is a placeholder.
func IsPlaceholder(word string) bool { return strings.HasPrefix(word, placeholderMark) }

// WithoutPlaceholders returns a list without its placeholders; the list itself if it has none.
func WithoutPlaceholders(words []string) []string {
	if !slices.ContainsFunc(words, IsPlaceholder) {
		return words
	}
	return slices.DeleteFunc(slices.Clone(words), IsPlaceholder)
}
