package nearness

import (
	"iter"
	"math"
	"path"
	"regexp"
	"strings"
	"unicode"
)

// A term is a name such as maxRows or max_rows, or a phrase of three words.
type term [3]string

// rareTerm is the largest number of test files in which a term still tells them apart.
const rareTerm = 12

var stringLiteral = regexp.MustCompile(`"(\\.|[^"\\\n])*"`)

// sharedTerms finds the tests that call a changed function, quote a changed message or name a
// changed file. It needs no history, so it also works for new code.
func sharedTerms(files []changedFile, tests testTexts) map[string]float64 {
	users := map[term]map[string]bool{} // the test files that have each changed term
	for _, f := range files {
		if isProse(f.path) {
			continue
		}
		for t := range terms(f.text) {
			if t[1] == "" { // outside of strings, phrases are only idioms of the language
				users[t] = map[string]bool{}
			}
		}
		for t := range terms(strings.Join(stringLiteral.FindAllString(f.text, -1), "\n")) {
			users[t] = map[string]bool{}
		}
	}
	for name, text := range tests {
		for t := range terms(text) {
			if names := users[t]; names != nil {
				names[name] = true
			}
		}
	}

	evidence := map[string]float64{}
	credit := func(names map[string]bool, weight float64) {
		if len(names) > rareTerm {
			return
		}
		for name := range names {
			evidence[name] += weight / float64(len(names))
		}
	}
	for _, names := range users {
		// The more terms a change has, the more of them match by accident.
		credit(names, 1/math.Sqrt(float64(len(users))))
	}
	for _, f := range files {
		if path.Ext(f.path) == ".go" {
			continue
		}
		names := map[string]bool{}
		for name, text := range tests {
			if strings.Contains(text, path.Base(f.path)) {
				names[name] = true
			}
		}
		credit(names, 3)
	}
	return evidence
}

// terms yields the terms of a text. It skips Go's comments, whose wording no test checks.
func terms(text string) iter.Seq[term] {
	separates := func(r rune) bool { return r != '_' && !unicode.IsLetter(r) }
	marksName := func(r rune) bool { return r == '_' || unicode.IsUpper(r) }
	return func(yield func(term) bool) {
		for line := range strings.Lines(text) {
			code, _, _ := strings.Cut(line, "// ")
			var phrase term
			for word := range strings.FieldsFuncSeq(code, separates) {
				if len(word) > 2 && strings.ContainsFunc(word, marksName) && !yield(term{word}) {
					return
				}
				phrase = term{phrase[1], phrase[2], word}
				if phrase[0] != "" && !yield(phrase) {
					return
				}
			}
		}
	}
}
