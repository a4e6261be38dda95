// Package tokens splits texts into the tokens of a pretrained encoder, as Hugging Face's tokenizers
// does. It knows WordPiece behind BERT's normaliser, and Unigram behind SentencePiece's.
//
// Compile turns a tokenizer.json into flat tables, which New reads in place. So a vocabulary of
// 250,000 pieces can stay in a mapped file.
package tokens

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Config is the small part of a tokeniser.
type Config struct {
	Unigram bool    `json:"unigram,omitempty"` // or else WordPiece
	Unknown int32   `json:"unknown"`
	First   int32   `json:"first"` // the token before each text
	Last    int32   `json:"last"`  // and after it
	Added   []Added `json:"added"`
	// whether texts are lowered before the normaliser reads them
	LowerFirst bool `json:"lower_first,omitempty"`

	// WordPiece:
	Clean   bool   `json:"clean,omitempty"`   // whether control characters are dropped
	Chinese bool   `json:"chinese,omitempty"` // whether each Chinese character is a word
	Strip   bool   `json:"strip,omitempty"`   // whether accents are dropped
	Lower   bool   `json:"lower,omitempty"`
	Prefix  string `json:"prefix,omitempty"`  // of pieces that continue a word
	Longest int    `json:"longest,omitempty"` // a word with more characters is unknown

	// Unigram:
	Penalty float64 `json:"penalty,omitempty"` // the score of an unknown character
	Spaces  Spaces  `json:"spaces,omitzero"`
}

// Added is a token that is found before a text is split into words, such as [SEP].
type Added struct {
	Text  string `json:"text"`
	ID    int32  `json:"id"`
	Left  bool   `json:"left,omitempty"` // whether it takes the blanks before it
	Right bool   `json:"right,omitempty"`
	// whether it is found in the normalised text, and not in the raw one
	Normalised bool `json:"normalised,omitempty"`
}

// Tables are the large part of a tokeniser.
type Tables struct {
	Pieces   []byte // all pieces in their order as strings, without separators
	Entries  []byte // for each piece: its end in Pieces and its id, as uint32s, and its float64 score
	Charsmap []byte // SentencePiece's precompiled normaliser; may be empty
}

// Tokeniser is safe for concurrent use.
type Tokeniser struct {
	Config
	vocabulary vocabulary
	charsmap   charsmap

	raw, normalised []Added
}

// New checks a tokeniser whose ids must be below ids. It keeps the tables, and only reads them.
func New(c Config, t Tables, ids int) (*Tokeniser, error) {
	named := []int32{c.Unknown, c.First, c.Last}
	for _, a := range c.Added {
		if a.Text == "" {
			return nil, errors.New("an added token is empty")
		}
		named = append(named, a.ID)
	}
	if slices.Min(named) < 0 || int(slices.Max(named)) >= ids || len(c.Added) > maxAdded {
		return nil, fmt.Errorf("the special tokens are not among the model's %d", ids)
	}
	if !slices.Contains([]string{"", " ", metaspace}, c.Spaces.Repeated) {
		return nil, errors.New("repeated spaces are not replaced by one")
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

// Append appends the tokens of a text in UTF-8 to ids, between First and Last. It appends at most
// maxTokens, which must be 2 or more, and reports whether the text has lost its end.
func (t *Tokeniser) Append(ids []int32, text string, maxTokens int) (_ []int32, cut bool) {
	end := len(ids) + maxTokens - 1
	ids = splitOnAdded(append(ids, t.First), text, end, t.raw, t.appendRaw)
	return append(ids[:min(len(ids), end)], t.Last), len(ids) > end
}

// appendRaw appends the tokens of a text without raw added tokens, until ids is longer than
// maxTokens.
func (t *Tokeniser) appendRaw(ids []int32, text string, maxTokens int) []int32 {
	pieces := t.appendWordPieces
	if t.Unigram {
		pieces = t.appendUnigrams
	}
	return splitOnAdded(ids, t.normalise(text), maxTokens, t.normalised, pieces)
}

// splitOnAdded appends a text's added tokens, and lets between append the text around them.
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

// cutAdded cuts a text around its first added token, the longest if several begin there.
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
