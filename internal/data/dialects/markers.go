package dialects

import "strings"

// Markers returns the trimmed words in a comma-separated list of missing values. It omits empty
// words, because an empty cell is always missing.
func Markers(list string) (words []string) {
	for word := range strings.SplitSeq(list, ",") {
		if word = strings.TrimSpace(word); word != "" {
			words = append(words, word)
		}
	}
	return words
}
