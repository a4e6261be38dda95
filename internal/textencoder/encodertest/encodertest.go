// Package encodertest builds a tiny text encoder with random weights, so that tests need no
// download. Texts that share words get similar vectors, so a model can be trained on its output.
package encodertest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/textencoder"
)

// The test encoder's embedding dimension and its maximum number of tokens per text.
const (
	Dim    = 32
	Length = 24
)

// Words lists the whole words in the vocabulary. Other words are split into single characters.
var Words = strings.Fields("where is my parcel order late refund money back card lost pay price " +
	"size return change when will arrive i want a the")

// Folder returns the test encoder as a sentence-transformers model directory.
func Folder(seed uint64) fstest.MapFS {
	vocabulary := map[string]int{}
	pieces := append([]string{"[PAD]", "[UNK]", "[CLS]", "[SEP]", "?", "."}, Words...)
	for _, c := range "abcdefghijklmnopqrstuvwxyz0123456789" {
		pieces = append(pieces, string(c), "##"+string(c))
	}
	for _, piece := range pieces {
		if _, has := vocabulary[piece]; !has {
			vocabulary[piece] = len(vocabulary)
		}
	}
	listed, _ := json.Marshal(vocabulary) // encoding a map[string]int cannot fail
	folder := fstest.MapFS{"model.safetensors": {Data: weights(seed, len(vocabulary))}}
	for name, text := range map[string]string{
		"config.json": fmt.Sprintf(`{"model_type":"bert","hidden_act":"gelu","vocab_size":%d,`+
			`"hidden_size":%d,"intermediate_size":%d,"num_attention_heads":2,"num_hidden_layers":2,`+
			`"max_position_embeddings":%d}`, len(vocabulary), Dim, 2*Dim, Length),
		"modules.json": `[{"path":"","type":"sentence_transformers.models.Transformer"},` +
			`{"path":"1_Pooling","type":"sentence_transformers.models.Pooling"}]`,
		"1_Pooling/config.json": `{"pooling_mode_mean_tokens":true}`,
		"tokenizer.json":        fmt.Sprintf(tokenizer, listed),
	} {
		folder[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return folder
}

const tokenizer = `{"added_tokens":[{"id":3,"content":"[SEP]"}],
"normalizer":{"type":"BertNormalizer","clean_text":true,"handle_chinese_chars":true,"lowercase":true},
"pre_tokenizer":{"type":"BertPreTokenizer"},
"post_processor":{"type":"TemplateProcessing",
 "single":[{"SpecialToken":{"id":"[CLS]"}},{"Sequence":{"id":"A"}},{"SpecialToken":{"id":"[SEP]"}}],
 "special_tokens":{"[CLS]":{"ids":[2]},"[SEP]":{"ids":[3]}}},
"model":{"type":"WordPiece","unk_token":"[UNK]","continuing_subword_prefix":"##",
 "max_input_chars_per_word":100,"vocab":%s}}`

func weights(seed uint64, ids int) []byte {
	rng, all := rand.New(rand.NewPCG(seed, 1)), []safetensors.Tensor{}
	add := func(name string, mean, deviation float64, shape ...int) {
		values := make([]float32, shape[0])
		if len(shape) == 2 {
			values = make([]float32, shape[0]*shape[1])
		}
		for i := range values {
			values[i] = float32(mean + float64(deviation*rng.NormFloat64()))
		}
		all = append(all,
			safetensors.Tensor{Name: name, DType: "F32", Shape: shape, Body: raw.Bytes(values)})
	}
	norm := func(name string) {
		add(name+".LayerNorm.weight", 1, .1, Dim)
		add(name+".LayerNorm.bias", 0, .02, Dim)
	}
	dense := func(name string, inputs, outputs int) {
		add(name+".weight", 0, .1, outputs, inputs)
		add(name+".bias", 0, .02, outputs)
	}
	add("embeddings.word_embeddings.weight", 0, 1, ids, Dim)
	add("embeddings.position_embeddings.weight", 0, .1, Length, Dim)
	add("embeddings.token_type_embeddings.weight", 0, .1, 2, Dim)
	norm("embeddings")
	for _, layer := range []string{"encoder.layer.0.", "encoder.layer.1."} {
		for _, name := range []string{"self.query", "self.key", "self.value", "output.dense"} {
			dense(layer+"attention."+name, Dim, Dim)
		}
		norm(layer + "attention.output")
		dense(layer+"intermediate.dense", Dim, 2*Dim)
		dense(layer+"output.dense", 2*Dim, Dim)
		norm(layer + "output")
	}
	// encoding this header cannot fail
	parts, _ := safetensors.Parts(map[string]string{"format": "pt"}, all)
	return bytes.Join(parts, nil)
}

// Dir writes the test encoder's files (see [Folder]) to a temporary directory and returns its path.
func Dir(t testing.TB, seed uint64) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, Folder(seed)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// New returns the test encoder with int8 weights, and its converted file.
func New(t testing.TB, seed uint64) (*textencoder.Encoder, []byte) {
	t.Helper()
	file, err := textencoder.Convert(Folder(seed), textencoder.Int8)
	if err != nil {
		t.Fatal(err)
	}
	e, err := textencoder.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	return e, file
}
