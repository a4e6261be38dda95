package textencoder

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"choir.example/internal/textencoder/tokens"
)

// tokenizerConfig is the content of a model's tokenizer_config.json.
type tokenizerConfig struct {
	bertSettings
	Class  string  `json:"tokenizer_class"`
	Length float64 `json:"model_max_length"`
	Side   string  `json:"truncation_side"`
}

// bertSettings holds the settings from which the transformers library's BertTokenizer builds its
// normaliser. BertTokenizer ignores the normaliser in tokenizer.json.
type bertSettings struct {
	Lower   bool `json:"do_lower_case"`
	Chinese bool `json:"tokenize_chinese_chars"`
	// Strip is true if accents are removed. If it is nil, accents are removed only if Lower is
	// true.
	Strip *bool `json:"strip_accents"`
}

func readTokenizerConfig(folder fs.FS) (tokenizerConfig, error) {
	c := tokenizerConfig{bertSettings: bertSettings{Lower: true, Chinese: true}}
	err := ignoreNotExist(readJSON(folder, "tokenizer_config.json", &c))
	if err == nil && c.Side != "" && c.Side != "right" {
		err = fmt.Errorf("the tokeniser's truncation_side is %.30q; expected right", c.Side)
	}
	return c, err
}

// bert returns the BERT settings if the tokeniser class is BertTokenizer, which is the default.
// Otherwise it returns nil.
func (c tokenizerConfig) bert() *bertSettings {
	if c.Class != "" && strings.TrimSuffix(c.Class, "Fast") != "BertTokenizer" {
		return nil
	}
	return &c.bertSettings
}

// readTokeniser reads the tokeniser's settings into d, and returns the tokeniser's tables.
func (d *encoderConfig) readTokeniser(folder fs.FS) (tables tokens.Tables, _ error) {
	file, err := readFile(folder, "tokenizer.json", maxTokenizerBytes)
	if err != nil {
		return tables, err
	}
	if d.Tokeniser, tables, err = tokens.Compile(file); err != nil {
		return tables, fmt.Errorf("tokenizer.json: %w", err)
	}
	// Some versions of choir ignore d.Tokeniser.LowerFirst, so store the lower-casing setting in
	// d.Lower instead.
	d.Lower, d.Tokeniser.LowerFirst = d.Lower || d.Tokeniser.LowerFirst, false
	return tables, nil
}

// tokeniserConfig returns the tokeniser's settings, with the overrides from the model's other
// configuration files applied.
func (d *encoderConfig) tokeniserConfig() tokens.Config {
	c := d.Tokeniser
	c.LowerFirst = d.Lower
	if b := d.Bert; b != nil && !c.Unigram {
		c.Clean, c.Chinese, c.Lower, c.Strip = true, b.Chinese, b.Lower, *cmp.Or(b.Strip, &b.Lower)
		c.Prefix, c.Longest = "##", 100
	}
	return c
}

// fromVocabulary builds a tokenizer.json from vocab.txt, in the same way as BertTokenizer.
func fromVocabulary(folder fs.FS) ([]byte, error) {
	list, err := readFile(folder, "vocab.txt", maxTokenizerBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("the model has neither tokenizer.json nor vocab.txt")
	}
	c, unread := readTokenizerConfig(folder)
	if err := cmp.Or(err, unread); err != nil {
		return nil, err
	}
	ids, next := map[string]int{}, 0
	for line := range strings.Lines(string(list)) {
		ids[strings.TrimRight(line, "\r\n")], next = next, next+1
	}
	special, err := specialTokens(folder, ids)
	if err != nil {
		return nil, err
	}
	if c.bert() == nil {
		return nil, fmt.Errorf("the model has no tokenizer.json, and its vocab.txt is for the "+
			"tokeniser class %.30q; expected BertTokenizer", c.Class)
	}
	type object = map[string]any
	var added []object
	for _, token := range special {
		added = append(added, object{"id": ids[token], "content": token})
	}
	named := func(kind, id string) object { return object{kind: object{"id": id}} }
	return json.Marshal(object{
		"added_tokens": added,
		// The normaliser's options are omitted here, because tokeniserConfig sets them later.
		"normalizer":    object{"type": "BertNormalizer"},
		"pre_tokenizer": object{"type": "BertPreTokenizer"},
		"model":         object{"type": "WordPiece", "unk_token": special[0], "vocab": ids},
		"post_processor": object{"type": "TemplateProcessing",
			"single": []object{named("SpecialToken", "cls"), named("Sequence", "A"),
				named("SpecialToken", "sep")},
			"special_tokens": object{"cls": object{"ids": []int{ids[special[1]]}},
				"sep": object{"ids": []int{ids[special[2]]}}}},
	})
}

// specialTokens returns the special tokens of a vocab.txt, in the order UNK, CLS, SEP, PAD, MASK.
func specialTokens(folder fs.FS, ids map[string]int) (special []string, _ error) {
	var c, added map[string]any
	if err := cmp.Or(ignoreNotExist(readJSON(folder, "tokenizer_config.json", &c)),
		ignoreNotExist(readJSON(folder, "added_tokens.json", &added))); err != nil {
		return nil, err
	}
	listed, _ := c["added_tokens_decoder"].(map[string]any)
	for _, kind := range []string{"unk", "cls", "sep", "pad", "mask"} {
		given := c[kind+"_token"]
		if token, ok := given.(map[string]any); ok {
			given = token["content"]
		}
		token, _ := given.(string)
		token = cmp.Or(token, "["+strings.ToUpper(kind)+"]")
		if _, has := ids[token]; !has {
			return nil, fmt.Errorf("vocab.txt does not contain the token %.30q", token)
		}
		special = append(special, token)
		delete(added, token)
		delete(listed, fmt.Sprint(ids[token]))
	}
	if len(added)+len(listed) > 0 {
		return nil, errors.New("the model defines extra tokens outside vocab.txt, which are supported " +
			"only with a tokenizer.json")
	}
	return special, nil
}
