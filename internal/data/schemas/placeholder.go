package schemas

import (
	"slices"
	"strconv"
	"strings"
)

// placeholderMark is the prefix of placeholders. It is a Unicode noncharacter, so it does not occur
// in real data.
const placeholderMark = "\ufdd0"

// Placeholder returns the nth placeholder. A placeholder replaces a removed category or id in a
// table's schema, because stored rows refer to list entries by index and the remaining entries must
// not move. Placeholders are never shown to users.
func Placeholder(n int) string { return placeholderMark + strconv.Itoa(n) }

// IsPlaceholder reports whether `word` stands in for a removed category or id; see Placeholder.
func IsPlaceholder(word string) bool { return strings.HasPrefix(word, placeholderMark) }

// WithoutPlaceholders returns a copy of words without placeholders. It returns words itself if
// there are none.
func WithoutPlaceholders(words []string) []string {
	if !slices.ContainsFunc(words, IsPlaceholder) {
		return words
	}
	return slices.DeleteFunc(slices.Clone(words), IsPlaceholder)
}
