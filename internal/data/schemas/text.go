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

// Tokeniser turns text into the ids of its n-grams without a vocabulary: every n-gram is hashed
// into one of Buckets ids (Weinberger et al. 2009). So no words must be collected to agree on ids,
// and rows contain numbers instead of words. This does not hide the words from somebody who guesses
// and hashes them. The same text gives the same ids on every machine, except for characters that
// Unicode has not yet assigned.
//
// Words are lower-cased rune by rune with unicode.ToLower, without other normalisation. A word is a
// run of letters, marks and numbers. It includes an apostrophe between two of them, with ’ written
// as '. Symbols such as £ or +, the sign %, and each rune of Han, Hiragana and Katakana are words
// of their own. All other runes separate words.
//
// The n-grams are in this order, and those that exceed the available length are dropped: all words,
// all pairs of neighbouring words, all triples; then for each word, written as <word>, its n-grams
// of 3 to Characters characters, short ones first, without <word> itself (Bojanowski et al. 2017,
// §3.2). The words of an n-gram are joined by a blank.
//
// The id of an n-gram is 1 + ⌊h · Buckets / 2^64⌋. Here h is 64-bit FNV-1a over the seed as 8
// bytes, little-endian, one byte, 'w' for words or 'c' for characters, and the n-gram as UTF-8. It
// is finished by h ^= h>>33, h *= 0xff51afd7ed558ccd, h ^= h>>33, h *= 0xc4ceb9fe1a85ec53, h ^=
// h>>33, because the upper bits of FNV-1a alone depend too little on the last bytes. Id 0 means
// none.
type Tokeniser struct {
	Buckets    int    // ids are 1 to Buckets, which is in [2, 2^24)
	Words      int    // longest n-gram of words, 1 to 3; 0 for none
	Characters int    // longest n-gram of characters, 3 to 6; 0 for none
	Seed       uint64 // of the hash
}

// Validate returns an error that names a field out of range.
func (t Tokeniser) Validate() error {
	switch {
	case t.Buckets < 2 || t.Buckets > MaxID:
		return fmt.Errorf("%d buckets, want 2 to %d", t.Buckets, MaxID)
	case t.Words < 0 || t.Words > 3:
		return fmt.Errorf("words %d, want 0 to 3", t.Words)
	case t.Characters != 0 && (t.Characters < 3 || t.Characters > 6):
		return fmt.Errorf("characters %d, want 3 to 6, or 0 for none", t.Characters)
	case t.Words == 0 && t.Characters == 0:
		return errors.New("neither words nor characters are set")
	}
	return nil
}

// IDs writes the first ids of the text to into, followed by zeros, and returns their number.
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

// id is the id of an n-gram.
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

// characters returns the n-grams of 3 to limit runes of <word>, without the whole.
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
		err = fmt.Errorf("length %d, want 1 to %d", c.Length, MaxLength)
	}
	if err != nil {
		return fmt.Errorf("%w; a usual text is {name: %s, kind: text, length: 64, buckets: 20000, "+
			"words: 2, characters: 4}", err, Quoted(c.Name))
	}
	return nil
}

// hash converts a text to ids. A text without a word counts as missing; where one is required,
// predictions treat it like an unknown category.
func (c *Column) hash(text string, into []float64) error {
	if !utf8.ValidString(text) {
		return errors.New("the text is not UTF-8")
	}
	n := 0
	for id := range c.tokeniser().ids(text) {
		if n == len(into) {
			return nil
		}
		into[n] = float64(id)
		n++
	}
	if n == 0 && c.Required && strings.TrimSpace(text) != "" { // a customer may well type ???
		return &unseenError{why: "the value is missing: " + Quoted(text) + " has no word",
			instead: []float64{}}
	}
	if n == 0 {
		return c.none(into)
	}
	clear(into[n:])
	return nil
}
