// Package nearest finds the known word that is closest to an unknown one, such as a mistyped
// setting name, so that an error message can suggest it.
package nearest

import (
	"fmt"
	"strings"
)

// Word returns the known word that the user probably meant to type, or "" if none is similar. The
// comparison ignores case.
//
// If the input has at least three letters and is a prefix of exactly one known word, Word returns
// that word. Otherwise it returns the first known word with the smallest edit distance. That
// distance may be at most about a third of the input's length.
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

// completePrefix returns the only known word that starts with the word argument. It returns "" if
// the argument has fewer than three letters, or if it matches no known word or several.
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

// OneOf returns the last part of an error message about an unknown word. The text suggests the
// closest known word, if there is one, and lists all known words.
func OneOf(word string, known []string) string {
	all := "expected one of " + strings.Join(known, ", ")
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
	return fmt.Sprintf("%.40q; expected one of %s", u.Word, strings.Join(u.Known, ", "))
}

// editDistance returns the Levenshtein distance: the number of insertions, deletions and
// substitutions that turn a into b.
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
