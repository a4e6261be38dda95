package tokens

import (
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// metaspace marks the beginning of a word.
const metaspace = "▁"

// Spaces configures how Unigram treats white space. With the zero value, white space only separates
// words.
type Spaces struct {
	TrimEnd bool `json:"trim_end,omitempty"` // whether trailing white space is removed
	// Repeated is the text that replaces each run of two or more spaces. If it is empty, such runs
	// are left unchanged.
	Repeated string `json:"repeated,omitempty"`
	// Keep is true if every space starts a new word, so that consecutive spaces produce empty
	// words. Other white space is then treated as part of a word.
	Keep bool `json:"keep,omitempty"`
}

func (s Spaces) normalise(text string) string {
	if s.TrimEnd {
		text = strings.TrimRightFunc(text, unicode.IsSpace)
	}
	if s.Repeated == "" {
		return text
	}
	var b strings.Builder
	for {
		before, after, found := strings.Cut(text, "  ")
		b.WriteString(before)
		if !found {
			return b.String()
		}
		b.WriteString(s.Repeated)
		text = strings.TrimLeft(after, " ")
	}
}

// fields splits a text into substrings that each start at a word boundary. A substring may hold
// several words, separated by the metaspace character.
func (s Spaces) fields(text string) iter.Seq[string] {
	if !s.Keep || text == "" {
		return strings.FieldsSeq(text)
	}
	return slices.Values([]string{strings.ReplaceAll(text, " ", metaspace)})
}

// appendUnigrams tokenises the words of a text with Unigram. It stops once ids is longer than
// maxTokens.
func (t *Tokeniser) appendUnigrams(ids []int32, text string, maxTokens int) []int32 {
	for field := range t.Spaces.fields(text) {
		for word := range strings.SplitSeq(strings.TrimPrefix(field, metaspace), metaspace) {
			if len(ids) > maxTokens {
				return ids
			}
			ids = t.appendViterbi(ids, metaspace+word)
		}
	}
	return ids
}

// appendViterbi appends the segmentation of word that has the highest total score, found by the
// Viterbi algorithm (Kudo 2018). Consecutive unknown characters become a single token.
func (t *Tokeniser) appendViterbi(ids []int32, word string) []int32 {
	type step struct {
		score float64
		// length is the size in bytes of the last token in the best segmentation that ends at this
		// position. It is 0 if none has been found yet.
		length int
		id     int32
	}
	best := make([]step, len(word)+1)
	offer := func(at int, s step) {
		s.score += best[at].score
		if end := &best[at+s.length]; end.length == 0 || s.score > end.score {
			*end = s
		}
	}
	for at := range word {
		_, single := utf8.DecodeRuneInString(word[at:])
		known := false
		for i, n := range t.vocabulary.prefixes(word[at:]) {
			offer(at, step{t.vocabulary.score(i), n, t.vocabulary.id(i)})
			known = known || n == single
		}
		if !known {
			offer(at, step{t.Penalty, single, t.Unknown})
		}
	}
	start := len(ids)
	for at := len(word); at > 0; at -= best[at].length {
		if id := best[at].id; id != t.Unknown || len(ids) == start || ids[len(ids)-1] != id {
			ids = append(ids, id)
		}
	}
	slices.Reverse(ids[start:])
	return ids
}
