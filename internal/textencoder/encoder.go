// Package textencoder computes text embeddings with a frozen, pretrained BERT encoder (Devlin et
// al. 2019), in the same way as sentence-transformers (Reimers and Gurevych 2019).
//
//	file, err := textencoder.Convert(os.DirFS(dir), textencoder.Int8)
//	e, err := textencoder.Open(file)
//	truncated := e.Encode("Where is my parcel?", vector)
//
// [Convert] turns a published model directory into the single file that coordinators and nodes
// store. [Open] uses that file without copying it, so the file can be memory-mapped. The package
// never runs code from the model directory, and makes no network connections.
//
// Texts are not batched, so a text's vector is bit-identical regardless of which other texts are
// encoded.
package textencoder

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"choir.example/internal/data/textvalue"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/textencoder/tokens"
)

// metadataKey is the safetensors metadata key that holds the encoderConfig as JSON.
const metadataKey = "choir-encoder"

// Size limits for an encoder. BERT-base is within them.
const (
	MaxBytes  = 512 << 20 // maximum size of a converted file
	maxLayers = 24
	maxTokens = 512
	maxInner  = 4096
	maxIDs    = 1 << 20
	maxPrompt = 1024
)

// encoderConfig describes an encoder. It is stored in the metadata of the encoder file.
type encoderConfig struct {
	Version int       `json:"version"`
	Weights Precision `json:"weights"`
	IDs     int       `json:"ids"` // vocabulary size: number of rows in the token embedding table
	Dim     int       `json:"dim"`
	Inner   int       `json:"inner"` // hidden size of a feed-forward block
	Heads   int       `json:"heads"`
	Layers  int       `json:"layers"`
	Tokens  int       `json:"tokens"`  // maximum number of tokens per text
	Epsilon float32   `json:"epsilon"` // epsilon of the layer normalisation

	Pooling string `json:"pooling"`          // mean, cls or max
	Prompt  string `json:"prompt,omitempty"` // prepended to each text
	// SkipPrompt is true if the prompt's tokens are excluded when the token vectors are pooled into
	// one vector.
	SkipPrompt bool          `json:"skip_prompt,omitempty"`
	Lower      bool          `json:"lower,omitempty"` // whether texts are lower-cased first
	Tokeniser  tokens.Config `json:"tokeniser"`
	// overrides parts of the Tokeniser field; may be nil
	Bert *bertSettings `json:"bert,omitempty"`
}

// Precision is the numeric type of an encoder's weights.
type Precision string

// Supported precisions. Nodes use Int8. Float32 is the reference against which Int8 is checked.
const (
	Int8    Precision = "int8"
	Float32 Precision = "float32"
)

// maxVersion is the newest version of the encoder file format. Version 2 adds the tokeniser's
// white-space settings (tokens.Spaces).
const maxVersion = 2

// minVersion returns the oldest file format version that can describe the encoder. If the encoder
// uses settings that were added in version 2, the result is 2, so that older versions of choir do
// not misread the file. All other encoders keep version 1, so that the digests of their files do
// not change.
func (d *encoderConfig) minVersion() int {
	if d.Tokeniser.Spaces != (tokens.Spaces{}) {
		return 2
	}
	return 1
}

func (d *encoderConfig) check() error {
	within := func(n, limit int) bool { return n >= 1 && n <= limit }
	switch {
	case !within(d.Version, maxVersion) || d.Weights != Int8 && d.Weights != Float32:
		return fmt.Errorf("encoder file version %d with %.20q weights is not supported; upgrade choir",
			d.Version, d.Weights)
	case !within(d.IDs, maxIDs) || !within(d.Dim, textvalue.MaxDim) || !within(d.Inner, maxInner) ||
		!within(d.Layers, maxLayers):
		return fmt.Errorf("the model has a vocabulary of %d tokens, %d layers, hidden size %d and "+
			"intermediate size %d; the limits are %d, %d, %d and %d", d.IDs, d.Layers, d.Dim, d.Inner,
			maxIDs, maxLayers, textvalue.MaxDim, maxInner)
	case !within(d.Heads, d.Dim) || d.Dim%d.Heads != 0:
		return fmt.Errorf("the number of attention heads (%d) does not divide the hidden size (%d)",
			d.Heads, d.Dim)
	case d.Tokens < 3 || d.Tokens > maxTokens || !(d.Epsilon > 0 && d.Epsilon < 1):
		return errors.New("the model's maximum sequence length or layer normalisation epsilon is out " +
			"of range")
	case d.Pooling != "mean" && d.Pooling != "cls" && d.Pooling != "max":
		return fmt.Errorf("the pooling mode is %.30q; expected mean, cls or max", d.Pooling)
	case len(d.Prompt) > maxPrompt:
		return fmt.Errorf("the model's prompt is longer than %d bytes", maxPrompt)
	}
	return nil
}

// Encoder computes embedding vectors for texts. It is safe for concurrent use.
type Encoder struct {
	encoderConfig
	tokeniser *tokens.Tokeniser
	network   network
	skipped   int // number of leading tokens that pooling excludes
	scratch   scratchPool
}

// Open loads an encoder from the contents of a file written by Convert. The encoder retains the
// slice but does not modify it. The weights are not copied if the slice is aligned to eight bytes.
func Open(file []byte) (*Encoder, error) {
	e, err := open(file)
	if err != nil {
		return nil, fmt.Errorf("read encoder: %w", err)
	}
	return e, nil
}

func open(file []byte) (*Encoder, error) {
	f, err := safetensors.Read(file)
	if err != nil {
		return nil, err
	}
	e := &Encoder{}
	if err := json.Unmarshal([]byte(f.Metadata[metadataKey]), &e.encoderConfig); err != nil {
		return nil, errors.New("the file is not a choir encoder file")
	}
	if err := e.check(); err != nil {
		return nil, err
	}
	named := safetensors.ByName(f.Tensors)
	e.tokeniser, err = tokens.New(e.tokeniserConfig(),
		tokens.Tables{Pieces: named["tokens.pieces"].Body,
			Entries: named["tokens.entries"].Body, Charsmap: named["tokens.charsmap"].Body}, e.IDs)
	if err != nil {
		return nil, err
	}
	if e.SkipPrompt && e.Prompt != "" {
		ids, _ := e.Tokenise("")
		e.skipped = len(ids) - 1
	}
	e.network, err = readNetwork(&e.encoderConfig, named)
	return e, err
}

// Width returns the dimension of the embedding vectors.
func (e *Encoder) Width() int { return e.Dim }

// MaxTokens returns the maximum number of tokens per text. Longer texts are truncated.
func (e *Encoder) MaxTokens() int { return e.Tokens }

// MemoryBytes returns the maximum working memory, in bytes, for one call of Encode. This excludes
// the encoder file itself. The encoder keeps its working memory for reuse, so after n concurrent
// calls it may hold n times this amount.
func (e *Encoder) MemoryBytes() int64 {
	return scratchBytes(&e.encoderConfig, max(e.Tokens, chunkTokens)) + tokeniserBytes
}

// tokeniserBytes is an upper bound on the memory needed to tokenise the longest text that a row can
// hold.
const tokeniserBytes = 768 << 10

// Tokenise returns the token ids that Encode would use for a text, and reports whether the text was
// truncated.
func (e *Encoder) Tokenise(text string) (ids []int32, cut bool) {
	return e.tokeniser.Append(nil, strings.ToValidUTF8(e.Prompt+text, "\ufffd"), e.Tokens)
}

// Encode writes a text's embedding to the first Width elements of vector. The embedding is not
// normalised. Encode reports whether the text was truncated.
func (e *Encoder) Encode(text string, vector []float32) (cut bool) {
	ids, cut := e.Tokenise(text)
	s := e.scratch.get()
	e.pool(e.network.run(&e.encoderConfig, ids, s), vector[:e.Dim])
	e.scratch.put(s)
	return cut
}

// Round returns a text's embedding, quantised for storage in a table row. It also reports whether
// the text was truncated.
func (e *Encoder) Round(text string) (_ textvalue.Rounded, cut bool) {
	vector := make([]float32, e.Dim)
	cut = e.Encode(text, vector)
	return textvalue.Round(vector), cut || textvalue.IsFull(text)
}

// pool combines the token vectors in `states` into one vector, using the encoder's pooling mode.
func (e *Encoder) pool(states, vector []float32) {
	n := len(states) / e.Dim
	from := min(e.skipped, n-1)
	copy(vector, states[from*e.Dim:])
	if e.Pooling == "cls" {
		return
	}
	for t := from + 1; t < n; t++ {
		for i, x := range states[t*e.Dim:][:e.Dim] {
			if e.Pooling == "max" {
				vector[i] = max(vector[i], x)
			} else {
				vector[i] += x
			}
		}
	}
	if e.Pooling == "mean" {
		for i := range vector {
			vector[i] /= float32(n - from)
		}
	}
}
