package schemas

import (
	"errors"
	"fmt"
	"iter"
	"math/bits"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Tokeniser converts text to n-gram ids with the hashing trick (Weinberger et al. 2009). Each
// n-gram is hashed to an id from 1 to `Buckets`. Nodes therefore need no shared vocabulary, and
// rows contain numbers instead of words. This does not hide the words from somebody who guesses and
// hashes them. The same text gives the same ids on every machine, except for characters that
// Unicode has not yet assigned.
//
// Words are lower-cased rune by rune with unicode.ToLower, without other normalisation. A word is a
// run of letters, marks and numbers. An apostrophe between two such runes is part of the word, and
// ’ is converted to '. Symbols such as £ or +, the sign %, and each rune of Han, Hiragana and
// Katakana are words of their own. All other runes separate words.
//
// The n-grams are generated in this order, until the output is full:
//
//   - all words;
//   - all pairs of adjacent words, and then all triples, with the words joined by a space;
//   - the character n-grams of each word, shortest first.
//
// Character n-grams are taken from the word enclosed in "<" and ">" (Bojanowski et al. 2017, §3.2).
// Their length ranges from 3 to the value of the `Characters` field. The whole enclosed word is
// excluded.
//
// The id of an n-gram is 1 + ⌊h · Buckets / 2^64⌋, and id 0 is padding. Here h is the 64-bit FNV-1a
// hash of the seed (8 bytes, little-endian), one byte ('w' for words or 'c' for characters) and the
// n-gram in UTF-8. The upper bits of FNV-1a depend too little on the last bytes, so h is finalised
// as follows:
//
//	h ^= h >> 33
//	h *= 0xff51afd7ed558ccd
//	h ^= h >> 33
//	h *= 0xc4ceb9fe1a85ec53
//	h ^= h >> 33
type Tokeniser struct {
	Buckets    int    // number of hash buckets, in [2, 2^24); ids are 1 to Buckets
	Words      int    // maximum words per n-gram, 1 to 3; 0 means no word n-grams
	Characters int    // longest character n-gram, 3 to 6; 0 disables them
	Seed       uint64 // seed of the hash
}

// Validate returns an error if a field is out of range.
func (t Tokeniser) Validate() error {
	switch {
	case t.Buckets < 2 || t.Buckets > MaxID:
		return fmt.Errorf("buckets is %d; expected 2 to %d", t.Buckets, MaxID)
	case t.Words < 0 || t.Words > 3:
		return fmt.Errorf("words is %d; expected 0 to 3", t.Words)
	case t.Characters != 0 && (t.Characters < 3 || t.Characters > 6):
		return fmt.Errorf("characters is %d; expected 3 to 6, or 0 to disable character n-grams",
			t.Characters)
	case t.Words == 0 && t.Characters == 0:
		return errors.New("words and characters are both 0; set at least one of these two settings")
	}
	return nil
}

// IDs fills the slice `into` with the text's n-gram ids. It drops the ids that do not fit, and pads
// unused elements with zeros. It returns the number of ids written.
func (t Tokeniser) IDs(text string, into []float32) int {
	n := 0
	for id := range t.ids(text) {
		if n == len(into) {
			break
		}
		into[n] = float32(id)
		n++
	}
	clear(into[n:])
	return n
}

// ids returns the ids of all n-grams of the text, in order.
func (t Tokeniser) ids(text string) iter.Seq[int] {
	return func(yield func(int) bool) {
		words := split(text)
		for n := 1; n <= t.Words; n++ {
			for i := range len(words) - n + 1 {
				if !yield(t.id('w', words[i:i+n]...)) {
					return
				}
			}
		}
		if t.Characters == 0 {
			return
		}
		for _, w := range words {
			for gram := range characters(w, t.Characters) {
				if !yield(t.id('c', gram)) {
					return
				}
			}
		}
	}
}

// id returns the id of an n-gram. The `what` argument is 'w' for a word n-gram or 'c' for a
// character n-gram.
func (t Tokeniser) id(what byte, parts ...string) int {
	h := uint64(fnvOffset)
	for i := range 8 {
		h = hashByte(h, byte(t.Seed>>(8*i)))
	}
	h = hashByte(h, what)
	for i, p := range parts {
		if i > 0 {
			h = hashByte(h, ' ')
		}
		for k := range len(p) {
			h = hashByte(h, p[k])
		}
	}
	high, _ := bits.Mul64(mix(h), uint64(t.Buckets))
	return 1 + int(high)
}

const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

func hashByte(h uint64, b byte) uint64 { return (h ^ uint64(b)) * fnvPrime }

// mix is the finaliser of MurmurHash3.
func mix(h uint64) uint64 {
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	h *= 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}

// split divides text into lower-case words.
func split(text string) (words []string) {
	var word []rune
	end := func() {
		if len(word) > 0 {
			words = append(words, string(word))
			word = word[:0]
		}
	}
	for i, r := range text {
		switch {
		case r == utf8.RuneError:
			end()
		case r == '%', unicode.IsSymbol(r),
			unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana):
			end()
			words = append(words, string(unicode.ToLower(r)))
		case inWord(r):
			word = append(word, unicode.ToLower(r))
		case (r == '\'' || r == '’') && len(word) > 0 && inWord(after(text[i:])):
			word = append(word, '\'')
		default:
			end()
		}
	}
	end()
	return words
}

func inWord(r rune) bool { return unicode.In(r, unicode.L, unicode.M, unicode.N) }

// after returns the second rune of a text.
func after(text string) rune {
	_, n := utf8.DecodeRuneInString(text)
	r, _ := utf8.DecodeRuneInString(text[n:])
	return r
}

// characters yields the character n-grams of a word, after enclosing the word in "<" and ">". Each
// n-gram has at least 3 and at most `limit` runes. The whole enclosed word is not yielded.
func characters(word string, limit int) iter.Seq[string] {
	return func(yield func(string) bool) {
		framed := []rune("<" + word + ">")
		for n := 3; n <= min(limit, len(framed)-1); n++ {
			for i := range len(framed) - n + 1 {
				if !yield(string(framed[i : i+n])) {
					return
				}
			}
		}
	}
}

func (c *Column) tokeniser() Tokeniser {
	return Tokeniser{c.Buckets, c.Words, c.Characters, c.Seed}
}

func (c *Column) validateText() error {
	if err := c.validateEncoder(); err != nil {
		return err
	}
	if c.Encoder != "" && c.Length == 0 && c.tokeniser() == (Tokeniser{}) {
		return nil
	}
	err := c.tokeniser().Validate()
	if c.Length < 1 || c.Length > MaxLength {
		err = fmt.Errorf("length is %d; expected 1 to %d", c.Length, MaxLength)
	}
	if err != nil {
		return fmt.Errorf("%w; a typical text column is {name: %s, kind: text, length: 64, buckets: "+
			"20000, words: 2, characters: 4}", err, Quoted(c.Name))
	}
	return nil
}

// hash converts a text to n-gram ids. A text without words counts as missing, which is an error if
// the column is required. At prediction time, that error is reduced to a warning, as it is for an
// unknown category.
func (c *Column) hash(text string, into []float64) error {
	if !utf8.ValidString(text) {
		return errors.New("the text is not valid UTF-8")
	}
	if c.Search { // input methods for Chinese and Japanese type full-width letters
		text = Narrow(text)
	}
	n := 0
	for id := range c.tokeniser().ids(text) {
		if n == len(into) {
			return nil
		}
		into[n] = float64(id)
		n++
	}
	// A text such as "???" is not empty but has no words. Return an unseenError, which causes only
	// a warning at prediction time.
	if n == 0 && c.Required && strings.TrimSpace(text) != "" {
		return &unseenError{why: "the value " + Quoted(text) + " contains no words",
			instead: []float64{}}
	}
	if n == 0 {
		return c.none(into)
	}
	clear(into[n:])
	return nil
}
