package textencoder

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"
)

// patch sets the value at a dotted path in a JSON file. An empty path replaces the whole file.
func patch(folder fstest.MapFS, name, path, value string) {
	if path != "" {
		value = string(patched(folder[name].Data, path, value))
	}
	folder[name] = &fstest.MapFile{Data: []byte(value)}
}

func patched(body []byte, path, value string) []byte {
	if path == "" {
		return []byte(value)
	}
	var object map[string]json.RawMessage
	if err := json.Unmarshal(body, &object); err != nil {
		panic(err)
	}
	key, rest, _ := strings.Cut(path, ".")
	object[key] = patched(object[key], rest, value)
	return must(json.Marshal(object))
}

func wantRefusal(t *testing.T, what string, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want %q", what, err, want)
	}
}

// Check rejects these configurations without needing weights or a tokeniser.
func TestRefusalsNameWhatAConfigurationHas(t *testing.T) {
	const (
		model, pooling = "config.json", "1_Pooling/config.json"
		reading, whole = "sentence_bert_config.json", "config_sentence_transformers.json"
		first, pools   = `[{"type":"sentence_transformers.models.Transformer"`,
			`{"path":"1_Pooling","type":"sentence_transformers.models.Pooling"}`
	)
	for _, c := range [][4]string{
		{model, "model_type", `"mpnet"`, `type is "mpnet"`},
		{model, "is_decoder", `true`, "a decoder"},
		{model, "hidden_act", `"gelu_new"`, `activation function is "gelu_new"`},
		{model, "position_embedding_type", `"alibi"`, `position embedding type is "alibi"`},
		{model, "num_hidden_layers", `25`, "25 layers"},
		{model, "hidden_size", `2048`, "hidden size 2048"},
		{model, "num_attention_heads", `0`, "heads (0)"},
		{model, "layer_norm_eps", `-1`, "epsilon"},
		{model, "", `{`, "config.json: "},
		{model, "", strings.Repeat(" ", maxConfigBytes+1), "at most 1 MiB"},
		{"modules.json", "", `[]`, "the model's modules are ;"},
		{"modules.json", "", first + `},` + pools + `,{"type":"sentence_transformers.models.Dense"}]`,
			"Pooling, Dense"},
		{"modules.json", "", `[{"type":"custom.Transformer"},` + pools + `]`, "custom.Transformer"},
		{"modules.json", "", first + `,"path":"0_BERT"},` + pools + `]`, "in the top-level directory"},
		{"modules.json", "", first + `},` + strings.Replace(pools, "1_", "../1_", 1) + `]`, "../1_"},
		{"modules.json", "", `[{"type":"\u001b[2J"}]`, `are \x1b[2J;`},
		{"modules.json", "", first + `},` + strings.Replace(pools, "1_", `\u001b`, 1) + `]`, `"\x1bP`},
		{pooling, "pooling_mode", `"lasttoken"`, `pooling mode is "lasttoken"`},
		{pooling, "pooling_mode", `["cls","mean"]`, `pooling mode is "cls mean"`},
		{pooling, "", `{"pooling_mode_weightedmean_tokens":true}`, `pooling mode is "weightedmean"`},
		{pooling, "", `{"pooling_mode_cls_token":true,"pooling_mode_max_tokens":true}`, "cls and max"},
		{reading, "max_seq_length", `2`, "maximum sequence length"},
		{reading, "transformer_task", `"fill-mask"`, `task is "fill-mask"`},
		{reading, "processing_kwargs", `{"text":{"max_length":4}}`, "sets processing_kwargs"},
		{whole, "default_prompt_name", `"title"`, `default_prompt_name is "title"`},
		{whole, "truncate_dim", `4`, "truncate_dim is 4"},
		{whole, "", `{"default_prompt_name":"q","prompts":{"q":"` + strings.Repeat("a", 1025) + `"}}`,
			"the model's prompt is longer"},
		{"tokenizer_config.json", "truncation_side", `"left"`, `truncation_side is "left"`},
	} {
		folder := tiny("wordpiece")
		patch(folder, c[0], c[1], c[2])
		_, err := Convert(folder, Int8)
		wantRefusal(t, "Convert", err, c[3])
		delete(folder, "model.safetensors")
		delete(folder, "tokenizer.json")
		wantRefusal(t, "Check", Check(folder), c[3])
	}
}

func TestRefusalsNameWhatATokeniserHas(t *testing.T) {
	const (
		lowercase   = `{"type":"Lowercase"}`
		bert        = `{"type":"BertNormalizer"}`
		precompiled = `{"type":"Precompiled"}`
		replace     = `{"type":"Replace","pattern":`
		metaspace   = `{"type":"Metaspace","replacement":"▁",`
	)
	sequence := func(steps ...string) string {
		return `{"type":"Sequence","normalizers":[` + strings.Join(steps, ",") + `]}`
	}
	for _, c := range [][4]string{
		{"wordpiece", "model.type", `"BPE"`, `the tokeniser model is "BPE"`},
		{"wordpiece", "normalizer.type", `"NFKC"`, `WordPiece uses the normalisers "NFKC"`},
		{"wordpiece", "pre_tokenizer.type", `"ByteLevel"`, `and the pre-tokeniser "ByteLevel"`},
		{"wordpiece", "model.unk_token", `"??"`, "does not contain the token for unknown words"},
		{"wordpiece", "model.vocab.more", `999`, "a token id that is outside the model's vocabulary"},
		{"wordpiece", "post_processor.type", `"RobertaProcessing"`, `"RobertaProcessing"`},
		{"wordpiece", "post_processor.special_tokens", `{}`, "expected one start token"},
		{"wordpiece", "added_tokens", `[{"content":"x","single_word":true}]`, `"x" sets single_word`},
		{"wordpiece", "added_tokens", `[{"content":"x","id":999}]`, "outside the model's vocabulary"},
		{"wordpiece", "added_tokens", `[{"content":""}]`, "an added token is empty"},
		{"wordpiece", "normalizer", sequence(lowercase),
			`WordPiece uses the normalisers "Lowercase" and`},
		{"wordpiece", "normalizer", sequence(bert, lowercase),
			`WordPiece uses the normalisers "BertNormalizer, Lowercase"`},
		{"unigram", "normalizer.type", `"NFKC"`, `Unigram model uses the normalisers "NFKC"`},
		{"unigram", "normalizer", sequence(precompiled, lowercase),
			`Unigram model uses the normalisers "Precompiled, Lowercase"`},
		{"unigram", "normalizer", sequence(sequence(precompiled)),
			`Unigram model uses the normalisers "Sequence"`},
		{"unigram", "normalizer", `{"type":"Strip","strip_left":true}`, "strip_left"},
		{"unigram", "normalizer", replace + `{"String":" {2,}"},"content":" "}`, "repeated spaces"},
		{"unigram", "normalizer", replace + `{"Regex":" {2,}"},"content":""}`, "repeated spaces"},
		{"unigram", "pre_tokenizer", metaspace + `"prepend_scheme":"first"}`, "always prepends"},
		{"unigram", "pre_tokenizer", metaspace + `"add_prefix_space":false}`, "always prepends"},
		{"unigram", "pre_tokenizer", metaspace + `"split":false}`, "Metaspace pre-tokeniser that splits"},
		{"unigram", "normalizer.precompiled_charsmap", `"/wAAAA=="`, "character map is truncated"},
		{"unigram", "pre_tokenizer.type", `"Metaspace"`, "Unigram model requires a Metaspace pre-tokeniser"},
		{"unigram", "model.byte_fallback", `true`, "byte_fallback"},
		{"unigram", "model.vocab", `[[1,1]]`, "entry 0 is not a [piece, score] pair"},
	} {
		folder := tiny(c[0])
		patch(folder, "tokenizer.json", c[1], c[2])
		_, err := Convert(folder, Int8)
		wantRefusal(t, c[1], err, c[3])
		delete(folder, "model.safetensors")
		wantRefusal(t, "CheckTokeniser", CheckTokeniser(folder), c[3])
	}
}

func TestRefusalsNameMissingAndDamagedFiles(t *testing.T) {
	const weights, special = "model.safetensors", "[PAD]\n[UNK]\n[CLS]\n[SEP]\n"
	listed := func(f fstest.MapFS, tokens string) {
		delete(f, "tokenizer.json")
		patch(f, "vocab.txt", "", tokens)
	}
	for want, change := range map[string]func(fstest.MapFS){
		"not a sentence-transformers model":    func(f fstest.MapFS) { delete(f, "modules.json") },
		"neither tokenizer.json nor vocab.txt": func(f fstest.MapFS) { delete(f, "tokenizer.json") },
		`does not contain the token "[MASK]"`:  func(f fstest.MapFS) { listed(f, special) },
		"extra tokens outside vocab.txt": func(f fstest.MapFS) {
			listed(f, special+"[MASK]")
			patch(f, "added_tokens.json", "", `{"more":5}`)
		},
		`vocab.txt is for the tokeniser class "BertJapaneseTokenizer"`: func(f fstest.MapFS) {
			listed(f, special+"[MASK]")
			patch(f, "tokenizer_config.json", "tokenizer_class", `"BertJapaneseTokenizer"`)
		},
		weights: func(f fstest.MapFS) { delete(f, weights) },
		weights + ": expected a " +
			"regular file": func(f fstest.MapFS) { f[weights].Mode = fs.ModeNamedPipe },
		"encoder.layer.2": func(f fstest.MapFS) {
			patch(f, "config.json", "num_hidden_layers", "3")
		},
		"expected a floating-point tensor of shape [13 8]": func(f fstest.MapFS) {
			patch(f, "config.json", "intermediate_size", "13")
		},
		"NaN or infinite values": func(f fstest.MapFS) {
			b := f[weights].Data
			copy(b[len(b)/2&^3:], bytes.Repeat([]byte{0xff}, len(b)))
		},
	} {
		folder := tiny("wordpiece")
		change(folder)
		_, err := Convert(folder, Int8)
		wantRefusal(t, "Convert", err, want)
	}
}
