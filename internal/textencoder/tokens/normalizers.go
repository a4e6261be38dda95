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
	Normalizers []normalizer // the steps, if Type is Sequence

	// These fields apply if Type is "BertNormalizer".
	Clean     bool  `json:"clean_text"`
	Chinese   bool  `json:"handle_chinese_chars"`
	Strip     *bool `json:"strip_accents"`
	Lowercase bool

	// This field applies if Type is "Precompiled".
	Charsmap []byte `json:"precompiled_charsmap"`

	// These fields apply if Type is "Strip".
	Left  bool `json:"strip_left"`
	Right bool `json:"strip_right"`

	// These fields apply if Type is "Replace".
	Pattern struct{ Regex string }
	Content string
}

// normalizerQueue holds the normalisers that have not been read yet, in the order in which they
// run.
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

// popIf removes and returns the next normaliser if it has the given type.
func (s *normalizerQueue) popIf(kind string) (n normalizer, found bool) {
	if len(*s) == 0 || (*s)[0].Type != kind {
		return n, false
	}
	n, *s = (*s)[0], (*s)[1:]
	return n, true
}

// types returns a comma-separated list of the steps' types, for error messages.
func (n normalizer) types() string {
	var types []string
	for _, step := range n.steps() {
		types = append(types, step.Type)
	}
	return strings.Join(types, ", ")
}

// readWordPieceNormalizers reads the normalisers that run before WordPiece. The model's own
// normaliser may be preceded by a Lowercase step. That step is how the sentence-transformers
// library saves its do_lower_case option.
func (f *tokenizerJSON) readWordPieceNormalizers(c *Config) error {
	rest := f.Normalizer.steps()
	_, c.LowerFirst = rest.popIf("Lowercase")
	n, found := rest.popIf("BertNormalizer")
	if !found || len(rest) > 0 || f.Splitter.Type != "BertPreTokenizer" {
		return fmt.Errorf("WordPiece uses the normalisers %.80q and the pre-tokeniser %.30q; expected "+
			"an optional Lowercase, then BertNormalizer and BertPreTokenizer",
			f.Normalizer.types(), f.Splitter.Type)
	}
	c.Clean, c.Chinese, c.Lower = n.Clean, n.Chinese, n.Lowercase
	c.Strip = *cmp.Or(n.Strip, &n.Lowercase)
	return nil
}

// readUnigramNormalizers reads the normalisers that run before Unigram. It expects the sequence
// that the transformers library produces when it converts a SentencePiece model.
func (f *tokenizerJSON) readUnigramNormalizers(c *Config, t *Tables) error {
	rest := f.Normalizer.steps()
	_, c.LowerFirst = rest.popIf("Lowercase")
	precompiled, _ := rest.popIf("Precompiled")
	strip, _ := rest.popIf("Strip")
	replace, replaces := rest.popIf("Replace")
	switch {
	case len(rest) > 0:
		return fmt.Errorf("the Unigram model uses the normalisers %.80q; expected a subset of Lowercase, "+
			"Precompiled, Strip and Replace, in this order", f.Normalizer.types())
	case strip.Left:
		return errors.New("the Strip normaliser sets strip_left, which is not supported")
	case replaces && (replace.Pattern.Regex != " {2,}" ||
		replace.Content != " " && replace.Content != metaspace):
		return errors.New("the Replace normaliser is supported only for collapsing repeated spaces")
	case !f.Splitter.isMetaspace() && !f.Splitter.splitsAtWhitespace():
		return errors.New("the Unigram model requires a Metaspace pre-tokeniser that splits words and always " +
			"prepends " + metaspace + ", optionally preceded by WhitespaceSplit")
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
