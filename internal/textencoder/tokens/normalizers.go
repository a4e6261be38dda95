package tokens

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// normalizer is a normaliser in a tokenizer.json.
type normalizer struct {
	Type        string
	Normalizers []normalizer // of a Sequence

	// BertNormalizer:
	Clean     bool  `json:"clean_text"`
	Chinese   bool  `json:"handle_chinese_chars"`
	Strip     *bool `json:"strip_accents"`
	Lowercase bool

	// Precompiled:
	Charsmap []byte `json:"precompiled_charsmap"`

	// Strip:
	Left  bool `json:"strip_left"`
	Right bool `json:"strip_right"`

	// Replace:
	Pattern struct{ Regex string }
	Content string
}

// normalizerQueue are the normalisers that have not been read yet, in the order in which they run.
type normalizerQueue []normalizer

func (n normalizer) steps() normalizerQueue {
	switch n.Type {
	case "":
		return nil
	case "Sequence":
		return n.Normalizers
	}
	return normalizerQueue{n}
}

// popIf removes and returns the next step if it has the type.
func (s *normalizerQueue) popIf(kind string) (n normalizer, found bool) {
	if len(*s) == 0 || (*s)[0].Type != kind {
		return n, false
	}
	n, *s = (*s)[0], (*s)[1:]
	return n, true
}

// types lists the types of the steps for an error.
func (n normalizer) types() string {
	var types []string
	for _, step := range n.steps() {
		types = append(types, step.Type)
	}
	return strings.Join(types, ", ")
}

// readWordPieceNormalizers reads the steps before WordPiece. sentence-transformers saves
// do_lower_case as a Lowercase before the model's own normaliser.
func (f *tokenizerJSON) readWordPieceNormalizers(c *Config) error {
	rest := f.Normalizer.steps()
	_, c.LowerFirst = rest.popIf("Lowercase")
	n, found := rest.popIf("BertNormalizer")
	if !found || len(rest) > 0 || f.Splitter.Type != "BertPreTokenizer" {
		return fmt.Errorf("WordPiece comes after %.80q and %.30q, want an optional Lowercase, "+
			"BertNormalizer and BertPreTokenizer", f.Normalizer.types(), f.Splitter.Type)
	}
	c.Clean, c.Chinese, c.Lower = n.Clean, n.Chinese, n.Lowercase
	c.Strip = *cmp.Or(n.Strip, &n.Lowercase)
	return nil
}

// readUnigramNormalizers reads the steps before Unigram, as transformers converts them from
// SentencePiece.
func (f *tokenizerJSON) readUnigramNormalizers(c *Config, t *Tables) error {
	rest := f.Normalizer.steps()
	_, c.LowerFirst = rest.popIf("Lowercase")
	precompiled, _ := rest.popIf("Precompiled")
	strip, _ := rest.popIf("Strip")
	replace, replaces := rest.popIf("Replace")
	switch {
	case len(rest) > 0:
		return fmt.Errorf("the normaliser of Unigram is %.80q, want some of Lowercase, Precompiled, "+
			"Strip and Replace, in this order", f.Normalizer.types())
	case strip.Left:
		return errors.New("the normaliser Strip has strip_left, which is not supported")
	case replaces && (replace.Pattern.Regex != " {2,}" ||
		replace.Content != " " && replace.Content != metaspace):
		return errors.New("the normaliser Replace does not replace repeated spaces by one")
	case !f.Splitter.isMetaspace() && !f.Splitter.splitsAtWhitespace():
		return errors.New("the pre-tokeniser of Unigram is not a Metaspace that splits and always " +
			"prepends " + metaspace + ", alone or after WhitespaceSplit")
	}
	t.Charsmap = precompiled.Charsmap
	c.Spaces = Spaces{TrimEnd: strip.Right, Repeated: replace.Content, Keep: f.Splitter.isMetaspace()}
	return nil
}

// preTokenizer is a pre-tokeniser in a tokenizer.json.
type preTokenizer struct {
	Type          string
	Pretokenizers []preTokenizer
	Replacement   string
	AddBlank      *bool  `json:"add_prefix_space"`
	Scheme        string `json:"prepend_scheme"`
	Split         *bool
}

func (s preTokenizer) splitsAtWhitespace() bool {
	return s.Type == "Sequence" && len(s.Pretokenizers) == 2 &&
		s.Pretokenizers[0].Type == "WhitespaceSplit" && s.Pretokenizers[1].isMetaspace()
}

func (s preTokenizer) isMetaspace() bool {
	yes := true
	return s.Type == "Metaspace" && s.Replacement == metaspace &&
		cmp.Or(s.Scheme, "always") == "always" && *cmp.Or(s.AddBlank, &yes) && *cmp.Or(s.Split, &yes)
}
