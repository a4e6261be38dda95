package names

import (
	"regexp"
	"strings"
)

// latinLookalikes are Cyrillic, Greek and Armenian letters that resemble letters from a to z.
const latinLookalikes = "аеорсухѕіјԁԛԝһӏѵѡ" + "αικνορυχγϳ" + "օոսհզց"

var (
	// `alphabetic` matches one word of a name. Words end at hyphens and underscores, and at
	// Chinese, Japanese or Korean characters. Those three scripts often appear next to Latin
	// letters, but cannot be mistaken for them.
	alphabetic = regexp.MustCompile(`[^\p{Han}\p{Hiragana}\p{Katakana}\p{Hangul}ー_-]+`)
	latin      = regexp.MustCompile(`\p{Latin}`)
)

// imitatesLatin reports whether a simplified name could be mistaken for an ASCII identifier, which
// would let one node pose as another. That is the case if a word mixes Latin letters with non-ASCII
// characters, or if all of its letters resemble Latin ones.
func imitatesLatin(name string) bool {
	for _, word := range alphabetic.FindAllString(name, -1) {
		if isASCII(word) {
			continue
		}
		if latin.MatchString(word) || strings.Trim(word, latinLookalikes+"0123456789") == "" {
			return true
		}
	}
	return false
}
