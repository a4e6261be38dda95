package tokens

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
)

const maxAdded = 256

// tokenizerJSON holds the fields of a tokenizer.json that this package reads.
type tokenizerJSON struct {
	Added []struct {
		ID                         int32
		Content                    string
		Lstrip, Rstrip, Normalized bool
		SingleWord                 bool `json:"single_word"`
	} `json:"added_tokens"`
	Normalizer normalizer
	Splitter   preTokenizer `json:"pre_tokenizer"`
	Template   template     `json:"post_processor"`
	Model      struct {
		Type         string
		Vocab        json.RawMessage
		Unknown      string `json:"unk_token"`
		UnknownID    *int32 `json:"unk_id"`
		Prefix       string `json:"continuing_subword_prefix"`
		Longest      int    `json:"max_input_chars_per_word"`
		ByteFallback bool   `json:"byte_fallback"`
	}
}

type template struct {
	Type   string
	Single []struct {
		SpecialToken, Sequence struct {
			ID     string
			TypeID int `json:"type_id"`
		}
	}
	Special map[string]struct{ IDs []int32 } `json:"special_tokens"`
}

type entry struct {
	id    int32
	score float64
}

// Compile converts the content of a tokenizer.json to a Config and Tables for New. If the tokeniser
// is not supported, the error names the unsupported feature.
func Compile(tokenizer []byte) (c Config, t Tables, err error) {
	var f tokenizerJSON
	if err := json.Unmarshal(tokenizer, &f); err != nil {
		return c, t, err
	}
	var pieces map[string]entry
	switch m := f.Model; {
	case m.Type == "WordPiece", m.Type == "" && m.Longest > 0:
		pieces, err = f.wordPiece(&c)
	case m.Type == "Unigram", m.Type == "" && m.UnknownID != nil:
		pieces, err = f.unigram(&c, &t)
	default:
		err = fmt.Errorf("the tokeniser model is %.30q; expected WordPiece or Unigram", m.Type)
	}
	if err := cmp.Or(err, f.readSpecialTokens(&c)); err != nil {
		return c, t, err
	}
	delete(pieces, "")
	for _, piece := range slices.Sorted(maps.Keys(pieces)) {
		t.Pieces = append(t.Pieces, piece...)
		t.Entries = binary.LittleEndian.AppendUint32(t.Entries, uint32(len(t.Pieces)))
		t.Entries = binary.LittleEndian.AppendUint32(t.Entries, uint32(pieces[piece].id))
		t.Entries = binary.LittleEndian.AppendUint64(t.Entries, math.Float64bits(pieces[piece].score))
	}
	return c, t, nil
}

func (f *tokenizerJSON) wordPiece(c *Config) (map[string]entry, error) {
	if err := f.readWordPieceNormalizers(c); err != nil {
		return nil, err
	}
	var ids map[string]int32
	if err := json.Unmarshal(f.Model.Vocab, &ids); err != nil {
		return nil, fmt.Errorf("vocab: %w", err)
	}
	unknown, has := ids[f.Model.Unknown]
	if !has {
		return nil, errors.New("the vocabulary does not contain the token for unknown words (unk_token)")
	}
	c.Unknown, c.Prefix, c.Longest = unknown, f.Model.Prefix, f.Model.Longest
	pieces := make(map[string]entry, len(ids))
	for piece, id := range ids {
		pieces[piece] = entry{id: id}
	}
	return pieces, nil
}

func (f *tokenizerJSON) unigram(c *Config, t *Tables) (map[string]entry, error) {
	if err := f.readUnigramNormalizers(c, t); err != nil {
		return nil, err
	}
	if f.Model.ByteFallback || f.Model.UnknownID == nil {
		return nil, errors.New("a Unigram tokeniser with byte_fallback or without unk_id is not " +
			"supported")
	}
	var list [][2]any
	if err := json.Unmarshal(f.Model.Vocab, &list); err != nil {
		return nil, fmt.Errorf("vocab: %w", err)
	}
	pieces, lowest := make(map[string]entry, len(list)), 0.
	for id, pair := range list {
		piece, isText := pair[0].(string)
		score, isNumber := pair[1].(float64)
		if !isText || !isNumber {
			return nil, fmt.Errorf("vocab: entry %d is not a [piece, score] pair", id)
		}
		pieces[piece], lowest = entry{int32(id), score}, min(lowest, score)
	}
	c.Unigram, c.Unknown, c.Penalty = true, *f.Model.UnknownID, lowest-10
	return pieces, nil
}

// readSpecialTokens reads the start and end tokens and the added tokens.
func (f *tokenizerJSON) readSpecialTokens(c *Config) error {
	t := f.Template
	if t.Type != "TemplateProcessing" || len(t.Single) != 3 || t.Single[1].Sequence.ID == "" ||
		t.Single[1].Sequence.TypeID != 0 {
		return fmt.Errorf("the post-processor is %.30q; expected a template such as [CLS] $A [SEP]",
			t.Type)
	}
	first, last := t.Special[t.Single[0].SpecialToken.ID], t.Special[t.Single[2].SpecialToken.ID]
	if len(first.IDs) != 1 || len(last.IDs) != 1 || len(f.Added) > maxAdded {
		return fmt.Errorf("expected one start token, one end token and at most %d added tokens",
			maxAdded)
	}
	c.First, c.Last = first.IDs[0], last.IDs[0]
	for _, a := range f.Added {
		if a.SingleWord {
			return fmt.Errorf("the added token %.30q sets single_word, which is not supported", a.Content)
		}
		c.Added = append(c.Added, Added{a.Content, a.ID, a.Lstrip, a.Rstrip, a.Normalized})
	}
	return nil
}
