// Package nearest guesses which word a user meant who wrote an unknown one, such as a mistyped name
// of a setting, so that the error message can suggest it.
package nearest

import (
	"fmt"
	"strings"
)

// Word returns the known word that was probably meant, or "" if none is similar. If the given word
// has at least three letters and exactly one known word begins with it, that is the one. Otherwise
// it is the first with the least edit distance, if that is at most about a third of the given
// word's letters. Upper and lower case count as the same.
func Word(word string, known []string) string {
	if whole := completePrefix(word, known); whole != "" {
		return whole
	}
	best, minDistance := "", (len(word)+2)/3+1
	for _, k := range known {
		if d := editDistance(strings.ToLower(word), strings.ToLower(k)); d < minDistance {
			best, minDistance = k, d
		}
	}
	return best
}

// completePrefix returns the only known word that begins with word, which must have at least three
// letters. It returns "" if there is none, or more than one.
func completePrefix(word string, known []string) (whole string) {
	if len(word) < 3 {
		return ""
	}
	for _, k := range known {
		if !strings.HasPrefix(strings.ToLower(k), strings.ToLower(word)) {
			continue
		}
		if whole != "" {
			return ""
		}
		whole = k
	}
	return whole
}

// OneOf returns the end of a message about an unknown word: a suggestion, if there is one, and a
// list of all known words.
func OneOf(word string, known []string) string {
	all := "want one of " + strings.Join(known, ", ")
	if best := Word(word, known); best != "" {
		return "did you mean " + best + "? " + all
	}
	return all
}

// Unknown is the error for a word that is not one of the known ones.
type Unknown struct {
	Word  string
	Known []string
}

func (u *Unknown) Error() string {
	return fmt.Sprintf("%.40q, want one of %s", u.Word, strings.Join(u.Known, ", "))
}

// editDistance returns the Levenshtein distance: how many letters have to be added, removed or
// replaced to make one word the other.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
