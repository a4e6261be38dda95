package encoder

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Limits of a published folder's files.
const (
	maxWeightBytes    = 1 << 30
	maxTokenizerBytes = 32 << 20
	maxConfigBytes    = 1 << 20
)

// Check returns the error that Convert would, as far as a folder's small files tell. So nobody
// needs to fetch the weights of an encoder that is not supported.
func Check(folder fs.FS) error {
	d, err := describe(folder)
	if err != nil {
		return err
	}
	d.Version, d.Weights = 1, Int8
	return d.check()
}

// describe reads all of a folder but its weights and its tokeniser.
func describe(folder fs.FS) (d description, err error) {
	if err := d.readModel(folder); err != nil {
		return d, err
	}
	if err := d.readModules(folder); err != nil {
		return d, err
	}
	var reading struct {
		Length int  `json:"max_seq_length"`
		Lower  bool `json:"do_lower_case"`
	}
	var prompting struct {
		Prompts map[string]string
		Default string `json:"default_prompt_name"`
	}
	var tokenizer struct {
		Length float64 `json:"model_max_length"`
	}
	err = cmp.Or(optional(readJSON(folder, "sentence_bert_config.json", &reading)),
		optional(readJSON(folder, "config_sentence_transformers.json", &prompting)))
	if err == nil && reading.Length == 0 {
		err = optional(readJSON(folder, "tokenizer_config.json", &tokenizer))
	}
	d.Tokens = min(d.Tokens, cmp.Or(reading.Length, int(min(tokenizer.Length, maxTokens)), maxTokens),
		maxTokens)
	d.Lower, d.Prompt = reading.Lower, prompting.Prompts[prompting.Default]
	return d, err
}

func (d *description) readModel(folder fs.FS) error {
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
	case c.Type != "bert" || c.Decoder:
		return fmt.Errorf("it is a model of the type %.30q, want an encoder of the type bert", c.Type)
	case c.Activation != "gelu":
		return fmt.Errorf("its activation is %.30q, want gelu", c.Activation)
	case cmp.Or(c.Positions, "absolute") != "absolute":
		return fmt.Errorf("its positions are %.30q, want absolute ones", c.Positions)
	}
	d.IDs, d.Dim, d.Inner, d.Heads, d.Layers = c.IDs, c.Dim, c.Inner, c.Heads, c.Layers
	d.Tokens, d.Epsilon = c.Tokens, cmp.Or(c.Epsilon, 1e-12)
	return nil
}

// readModules reads the pooling. Normalize changes nothing, as models read only a vector's
// direction.
func (d *description) readModules(folder fs.FS) error {
	var modules []struct{ Path, Type string }
	if err := readJSON(folder, "modules.json", &modules); errors.Is(err, fs.ErrNotExist) {
		return errors.New("it has no modules.json, so it is no model of sentence-transformers")
	} else if err != nil {
		return err
	}
	var kinds []string
	for _, m := range modules {
		kinds = append(kinds, m.Type[strings.LastIndex(m.Type, ".")+1:])
	}
	usual := []string{"Transformer", "Pooling", "Normalize"}
	if !slices.Equal(kinds, usual) && !slices.Equal(kinds, usual[:2]) || modules[0].Path != "" {
		return fmt.Errorf("its modules are %.100s; want Transformer in the folder itself, Pooling, "+
			"and perhaps Normalize", strings.Join(kinds, ", "))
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
		"_sqrt_len") // which has the mean's direction
	d.SkipPrompt = pooling["include_prompt"] == false
	return nil
}

func optional(err error) error {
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

func readFile(folder fs.FS, name string, most int64) ([]byte, error) {
	info, err := fs.Stat(folder, name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > most {
		return nil, fmt.Errorf("%s: want a file of at most %d MiB", name, most>>20)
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
