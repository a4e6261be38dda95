package textencoder

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"choir.example/internal/textencoder/tokens"
)

// Size limits for the files in a model directory.
const (
	maxWeightBytes    = 1 << 30
	maxTokenizerBytes = 32 << 20
	maxConfigBytes    = 1 << 20
)

// Check returns the error that Convert would return for a model directory's configuration files. It
// reads neither the weights nor the tokeniser, so callers can reject an unsupported encoder before
// they download its weights.
func Check(folder fs.FS) error {
	d, err := readConfig(folder)
	if err != nil {
		return err
	}
	d.Version, d.Weights = 1, Int8
	return d.check()
}

// CheckTokeniser returns the error that Convert would return for a model directory's tokeniser. It
// does not read the weights. It is separate from Check because it takes about a second for a large
// vocabulary.
func CheckTokeniser(folder fs.FS) error {
	d, err := readConfig(folder)
	if err != nil {
		return err
	}
	tables, err := d.readTokeniser(folder)
	if err != nil {
		return err
	}
	_, err = tokens.New(d.tokeniserConfig(), tables, d.IDs)
	return err
}

// readConfig reads a model directory's configuration, without the weights and the tokeniser.
func readConfig(folder fs.FS) (d encoderConfig, err error) {
	for _, read := range []func(fs.FS) error{d.readModel, d.readModules, d.readTransformer,
		d.readPrompt} {
		if err := read(folder); err != nil {
			return d, err
		}
	}
	return d, nil
}

// readTransformer reads the tokenisation settings that are not in tokenizer.json, such as the
// maximum length.
func (d *encoderConfig) readTransformer(folder fs.FS) error {
	const name = "sentence_bert_config.json"
	var c struct {
		Length int    `json:"max_seq_length"`
		Lower  bool   `json:"do_lower_case"`
		Task   string `json:"transformer_task"`
	}
	var all map[string]any
	t, err := readTokenizerConfig(folder)
	if err := cmp.Or(err, ignoreNotExist(readJSON(folder, name, &c)),
		ignoreNotExist(readJSON(folder, name, &all))); err != nil {
		return err
	}
	if c.Task != "" && c.Task != "feature-extraction" {
		return fmt.Errorf("the model's task is %.30q; expected feature-extraction", c.Task)
	}
	for _, key := range []string{"processing_kwargs", "processor_kwargs", "tokenizer_args",
		"config_kwargs", "config_args"} {
		if arguments, _ := all[key].(map[string]any); len(arguments) > 0 {
			return fmt.Errorf("%s sets %s, which is not supported", name, key)
		}
	}
	length := cmp.Or(c.Length, int(min(max(t.Length, -1), maxTokens)), maxTokens)
	d.Tokens, d.Lower, d.Bert = min(d.Tokens, length, maxTokens), c.Lower, t.bert()
	return nil
}

// readPrompt reads the default prompt, which sentence-transformers uses if its caller specifies
// none.
func (d *encoderConfig) readPrompt(folder fs.FS) error {
	var c struct {
		Prompts map[string]string
		Default string `json:"default_prompt_name"`
		Dim     int    `json:"truncate_dim"`
	}
	if err := ignoreNotExist(readJSON(folder, "config_sentence_transformers.json", &c)); err != nil {
		return err
	}
	prompt, has := c.Prompts[c.Default]
	switch {
	case c.Default != "" && !has:
		return fmt.Errorf("default_prompt_name is %.30q, which is not one of the model's prompts",
			c.Default)
	case c.Dim != 0 && c.Dim < d.Dim:
		return fmt.Errorf("truncate_dim is %d, but truncated vectors are not supported", c.Dim)
	}
	d.Prompt = prompt
	return nil
}

func (d *encoderConfig) readModel(folder fs.FS) error {
	var c struct {
		Type       string  `json:"model_type"`
		Activation string  `json:"hidden_act"`
		Positions  string  `json:"position_embedding_type"`
		Decoder    bool    `json:"is_decoder"`
		IDs        int     `json:"vocab_size"`
		Dim        int     `json:"hidden_size"`
		Inner      int     `json:"intermediate_size"`
		Heads      int     `json:"num_attention_heads"`
		Layers     int     `json:"num_hidden_layers"`
		Tokens     int     `json:"max_position_embeddings"`
		Epsilon    float32 `json:"layer_norm_eps"`
	}
	switch err := readJSON(folder, "config.json", &c); {
	case err != nil:
		return err
	case c.Decoder:
		return errors.New("the model is a decoder; expected an encoder of type bert")
	case c.Type != "bert":
		return fmt.Errorf("the model type is %.30q; expected an encoder of type bert", c.Type)
	case cmp.Or(c.Activation, "gelu") != "gelu":
		return fmt.Errorf("the model's activation function is %.30q; expected gelu", c.Activation)
	case cmp.Or(c.Positions, "absolute") != "absolute":
		return fmt.Errorf("the model's position embedding type is %.30q; expected absolute", c.Positions)
	}
	d.IDs, d.Dim, d.Inner, d.Heads, d.Layers = c.IDs, c.Dim, c.Inner, c.Heads, c.Layers
	d.Tokens, d.Epsilon = c.Tokens, cmp.Or(c.Epsilon, 1e-12)
	return nil
}

// readModules reads the pooling settings. A Normalize module is ignored, because choir's models use
// only the direction of a vector.
func (d *encoderConfig) readModules(folder fs.FS) error {
	var modules []struct{ Path, Type string }
	if err := readJSON(folder, "modules.json", &modules); errors.Is(err, fs.ErrNotExist) {
		return errors.New("modules.json is missing, so this is not a sentence-transformers model")
	} else if err != nil {
		return err
	}
	var kinds []string
	for _, m := range modules {
		// Shorten the names of the library's own modules. Any other module is custom code; it keeps
		// its full name and is rejected below.
		if strings.HasPrefix(m.Type, "sentence_transformers.") {
			m.Type = m.Type[strings.LastIndex(m.Type, ".")+1:]
		}
		// The name may be printed in an error message, so escape its control characters.
		kinds = append(kinds, strings.Trim(strconv.Quote(m.Type), `"`))
	}
	defaults := []string{"Transformer", "Pooling", "Normalize"}
	if !slices.Equal(kinds, defaults) && !slices.Equal(kinds, defaults[:2]) || modules[0].Path != "" {
		return fmt.Errorf("the model's modules are %.100s; expected Transformer (in the top-level "+
			"directory), Pooling and optionally Normalize", strings.Join(kinds, ", "))
	}
	if strings.ContainsFunc(modules[1].Path, unicode.IsControl) {
		return fmt.Errorf("the path of the pooling module, %.60q, contains control characters",
			modules[1].Path)
	}
	var pooling map[string]any
	if err := readJSON(folder, path.Join(modules[1].Path, "config.json"), &pooling); err != nil {
		return err
	}
	var modes []string
	for key, on := range pooling {
		if mode, has := strings.CutPrefix(key, "pooling_mode_"); has && on == true {
			modes = append(modes, strings.TrimSuffix(strings.TrimSuffix(mode, "s"), "_token"))
		}
	}
	if mode, has := pooling["pooling_mode"]; has && mode != nil {
		modes = []string{strings.Trim(fmt.Sprint(mode), "[]")}
	}
	slices.Sort(modes)
	d.Pooling = strings.TrimSuffix(strings.TrimSuffix(strings.Join(modes, " and "), "_tokens"),
		"_sqrt_len") // "mean_sqrt_len" pooling differs from "mean" only in scale, so treat both alike
	d.Pooling = cmp.Or(d.Pooling, "mean")
	d.SkipPrompt = pooling["include_prompt"] == false
	return nil
}

func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func readJSON(folder fs.FS, name string, v any) error {
	b, err := readFile(folder, name, maxConfigBytes)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// readFile reads a regular file of at most limit bytes. Like the transformers library, it falls
// back to vocab.txt if tokenizer.json is missing.
func readFile(folder fs.FS, name string, limit int64) ([]byte, error) {
	info, err := fs.Stat(folder, name)
	if name == "tokenizer.json" && errors.Is(err, fs.ErrNotExist) {
		return fromVocabulary(folder)
	}
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > limit {
		return nil, fmt.Errorf("%s: expected a regular file of at most %d MiB", name, limit>>20)
	}
	f, err := folder.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, info.Size())
	if _, err := io.ReadFull(f, b); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return b, nil
}
