// Package tokens tokenises texts for a pretrained encoder, with the same results as Hugging Face's
// tokenizers library. It supports WordPiece with BERT's normaliser, and Unigram with
// SentencePiece's normaliser.
//
// [Compile] converts a tokenizer.json to flat tables, which [New] uses without copying. A
// vocabulary of 250,000 pieces can therefore stay in a memory-mapped file.
package tokens

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Config holds a tokeniser's settings. The vocabulary is in Tables.
type Config struct {
	Unigram bool    `json:"unigram,omitempty"` // false selects WordPiece
	Unknown int32   `json:"unknown"`
	First   int32   `json:"first"` // id of the start token, such as [CLS]
	Last    int32   `json:"last"`  // id of the end token, such as [SEP]
	Added   []Added `json:"added"`
	// LowerFirst is true if texts are lower-cased before they are normalised.
	LowerFirst bool `json:"lower_first,omitempty"`

	// Settings for WordPiece.
	Clean   bool   `json:"clean,omitempty"`   // whether control characters are removed
	Chinese bool   `json:"chinese,omitempty"` // whether each Chinese character is a separate word
	Strip   bool   `json:"strip,omitempty"`   // whether accents are removed
	Lower   bool   `json:"lower,omitempty"`
	Prefix  string `json:"prefix,omitempty"`  // prefix, such as ##, of tokens that continue a word
	Longest int    `json:"longest,omitempty"` // words with more characters become the Unknown token

	// Settings for Unigram.
	Penalty float64 `json:"penalty,omitempty"` // the score of an unknown character
	Spaces  Spaces  `json:"spaces,omitzero"`
}

// Added is a token, such as [SEP], that is matched before a text is split into words.
type Added struct {
	Text  string `json:"text"`
	ID    int32  `json:"id"`
	Left  bool   `json:"left,omitempty"` // whether the token absorbs preceding white space
	Right bool   `json:"right,omitempty"`
	// Normalised is true if the token is matched in the normalised text instead of the raw text.
	Normalised bool `json:"normalised,omitempty"`
}

// Tables holds a tokeniser's vocabulary and character map in a flat binary form.
type Tables struct {
	Pieces   []byte // the text of every token in the vocabulary, sorted and concatenated
	Entries  []byte // for each piece: end offset in Pieces (uint32), id (uint32) and score (float64)
	Charsmap []byte // SentencePiece's precompiled normaliser; may be empty
}

// Tokeniser converts texts to token ids. It is safe for concurrent use.
type Tokeniser struct {
	Config
	vocabulary vocabulary
	charsmap   charsmap

	raw, normalised []Added
}

// New validates c and t and returns a Tokeniser. `ids` is the model's vocabulary size, and every
// token id must be below it. The Tokeniser retains the tables but does not modify them.
func New(c Config, t Tables, ids int) (*Tokeniser, error) {
	named := []int32{c.Unknown, c.First, c.Last}
	for _, a := range c.Added {
		if a.Text == "" {
			return nil, errors.New("an added token is empty")
		}
		named = append(named, a.ID)
	}
	if slices.Min(named) < 0 || int(slices.Max(named)) >= ids || len(c.Added) > maxAdded {
		return nil, fmt.Errorf("the tokeniser has too many special tokens, or a special token's id is "+
			"outside the model's vocabulary of %d tokens", ids)
	}
	if !slices.Contains([]string{"", " ", metaspace}, c.Spaces.Repeated) {
		return nil, errors.New("the tokeniser's replacement for repeated spaces is not supported; " +
			"expected a single space")
	}
	v := vocabulary{t.Pieces, t.Entries}
	if err := v.check(ids); err != nil {
		return nil, err
	}
	m, err := readCharsmap(t.Charsmap)
	if err != nil {
		return nil, err
	}
	made := &Tokeniser{Config: c, vocabulary: v, charsmap: m}
	for _, a := range c.Added {
		if !a.Normalised {
			made.raw = append(made.raw, a)
		} else if a.Text = made.normalise(a.Text); a.Text != "" {
			made.normalised = append(made.normalised, a)
		}
	}
	return made, nil
}

func (t *Tokeniser) normalise(text string) string {
	if t.LowerFirst {
		text = lower(text)
	}
	if t.Unigram {
		return t.Spaces.normalise(t.charsmap.normalise(text))
	}
	return t.normaliseAsBert(text)
}

// Append tokenises a UTF-8 text and appends its token ids to `ids`, between the start token and the
// end token. It appends at most maxTokens ids, and maxTokens must be at least 2. It reports whether
// the text was truncated.
func (t *Tokeniser) Append(ids []int32, text string, maxTokens int) (_ []int32, cut bool) {
	end := len(ids) + maxTokens - 1
	ids = splitOnAdded(append(ids, t.First), text, end, t.raw, t.appendRaw)
	return append(ids[:min(len(ids), end)], t.Last), len(ids) > end
}

// appendRaw normalises and tokenises a text, and appends the token ids to ids. It stops once there
// are more than maxTokens ids. The caller must already have split off the special tokens, such as
// [SEP], that are matched in the raw text.
func (t *Tokeniser) appendRaw(ids []int32, text string, maxTokens int) []int32 {
	pieces := t.appendWordPieces
	if t.Unigram {
		pieces = t.appendUnigrams
	}
	return splitOnAdded(ids, t.normalise(text), maxTokens, t.normalised, pieces)
}

// splitOnAdded finds the special tokens, such as [SEP], in a text, and appends the ids of the whole
// text to ids. The ordinary text around the special tokens is tokenised by the function passed as
// the last argument.
func splitOnAdded(
	ids []int32, text string, maxTokens int, all []Added, between func([]int32, string, int) []int32,
) []int32 {
	for text != "" && len(ids) <= maxTokens {
		before, added, after := cutAdded(text, all)
		ids = between(ids, before, maxTokens)
		if added != nil {
			ids = append(ids, added.ID)
		}
		text = after
	}
	return ids
}

// cutAdded finds the first special token, such as [SEP], in a text. It returns the text before the
// token, the token, and the text after it. If several tokens start at the same position, it chooses
// the longest.
func cutAdded(text string, all []Added) (before string, found *Added, after string) {
	at := len(text)
	for i := range all {
		a := &all[i]
		k := strings.Index(text, a.Text)
		if k >= 0 && (k < at || k == at && len(a.Text) > len(found.Text)) {
			at, found = k, a
		}
	}
	if found == nil {
		return text, nil, ""
	}
	before, after = text[:at], text[at+len(found.Text):]
	if found.Left {
		before = strings.TrimRightFunc(before, unicode.IsSpace)
	}
	if found.Right {
		after = strings.TrimLeftFunc(after, unicode.IsSpace)
	}
	return before, found, after
}
