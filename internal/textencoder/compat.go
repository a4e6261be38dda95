package textencoder

import (
	"encoding/json"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/modelimport"
)

// These are the newest major versions of the Python libraries that choir has been tested with. The
// files in testdata were generated with these versions.
const newestTransformers, newestSentenceTransformers = 5, 6

// CompatibilityWarnings returns warnings about untested library versions and unknown keys in a
// model directory's JSON files. Each warning starts with the file name. Unreadable files are
// skipped, because Convert reports them.
func CompatibilityWarnings(folder fs.FS) (warnings []string) {
	all := maps.Clone(knownKeys)
	var modules []struct{ Path string }
	_ = readJSON(folder, "modules.json", &modules)
	for i, m := range modules[:min(len(modules), len(moduleKeys))] {
		if m.Path != "" {
			all[path.Join(m.Path, "config.json")] = modelimport.Layout{"": moduleKeys[i]}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		file, err := readFile(folder, name, maxTokenizerBytes)
		if err != nil {
			continue
		}
		var keys modelimport.UnknownKeys
		keys.AddJSON(file, all[name])
		shown := strings.Trim(strconv.Quote(name), `"`) // escape control characters for the terminal
		for _, warning := range append(versionWarning(name, file), keys.Warnings("keys")...) {
			warnings = append(warnings, shown+": "+warning)
		}
	}
	return warnings
}

// versionWarning returns a warning if a file declares a major version of its library or format that
// is newer than the tested one.
func versionWarning(name string, file []byte) []string {
	var c struct {
		Transformers string `json:"transformers_version"`
		Libraries    struct {
			Own string `json:"sentence_transformers"`
		} `json:"__version__"`
		Version string
	}
	_ = json.Unmarshal(file, &c)
	var format, version string
	var newest int
	switch name {
	case "config.json":
		format, version, newest = "transformers version", c.Transformers, newestTransformers
	case "config_sentence_transformers.json":
		format, version = "sentence-transformers version", c.Libraries.Own
		newest = newestSentenceTransformers
	case "tokenizer.json":
		format, version, newest = "tokenizers format", c.Version, 1
	}
	first, _, _ := strings.Cut(version, ".")
	major, err := strconv.Atoi(first)
	if version == "" || err == nil && major <= newest {
		return nil
	}
	return []string{modelimport.VersionWarnings(format, version, "up to "+strconv.Itoa(newest)+".x")}
}

// knownKeys lists, for each file, the JSON keys that choir either reads or can ignore because they
// do not affect the vectors.
var knownKeys = map[string]modelimport.Layout{
	"modules.json": {"": "idx name path type"},
	"config.json": {"": `model_type hidden_act position_embedding_type is_decoder vocab_size
		hidden_size intermediate_size num_attention_heads num_hidden_layers max_position_embeddings
		layer_norm_eps type_vocab_size transformers_version _name_or_path architectures dtype
		torch_dtype attention_probs_dropout_prob hidden_dropout_prob classifier_dropout
		initializer_range gradient_checkpointing use_cache add_cross_attention tie_word_embeddings
		pad_token_id bos_token_id eos_token_id tokenizer_class id2label label2id num_labels
		_num_labels finetuning_task problem_type output_past output_attentions output_hidden_states
		return_dict directionality pooler_fc_size pooler_num_attention_heads pooler_num_fc_layers
		pooler_size_per_head pooler_type`},
	"config_sentence_transformers.json": {"": `__version__ model_type prompts default_prompt_name
		similarity_fn_name truncate_dim`},
	"sentence_bert_config.json": {
		"": `max_seq_length do_lower_case transformer_task modality_config module_output_name
			unpad_inputs processing_kwargs processor_kwargs tokenizer_args config_kwargs config_args`,
		"modality_config":      "text",
		"modality_config.text": "method method_output_name"},
	"tokenizer_config.json": {"": `tokenizer_class do_lower_case tokenize_chinese_chars
		strip_accents model_max_length truncation_side added_tokens_decoder unk_token cls_token
		sep_token pad_token mask_token bos_token eos_token additional_special_tokens
		extra_special_tokens do_basic_tokenize never_split add_prefix_space sp_model_kwargs
		clean_up_tokenization_spaces model_input_names max_length stride truncation_strategy
		padding_side pad_to_multiple_of pad_token_type_id name_or_path special_tokens_map_file
		tokenizer_file backend is_local local_files_only`},
	"tokenizer.json": {
		"": `version truncation padding added_tokens normalizer pre_tokenizer post_processor decoder
			model`,
		"added_tokens":                "id content single_word lstrip rstrip normalized special",
		"normalizer":                  normalizerKeys,
		"normalizer.normalizers":      normalizerKeys,
		"pre_tokenizer":               splitterKeys,
		"pre_tokenizer.pretokenizers": splitterKeys,
		"post_processor":              "type single pair special_tokens",
		"model": `type vocab unk_token unk_id continuing_subword_prefix max_input_chars_per_word
			byte_fallback`},
}

const (
	normalizerKeys = `type normalizers clean_text handle_chinese_chars strip_accents lowercase
		precompiled_charsmap pattern content strip_left strip_right`
	splitterKeys = "type pretokenizers replacement str_rep add_prefix_space prepend_scheme split"
)

// moduleKeys lists the known keys in the config.json of each sentence-transformers module. The
// three elements are for the Transformer, Pooling and Normalize modules. The first is empty,
// because the Transformer module has no keys of its own.
var moduleKeys = []string{"",
	`embedding_dimension word_embedding_dimension include_prompt pooling_mode pooling_mode_cls_token
	pooling_mode_mean_tokens pooling_mode_max_tokens pooling_mode_mean_sqrt_len_tokens
	pooling_mode_weightedmean_tokens pooling_mode_lasttoken`,
	"module_input_name module_output_name"}
