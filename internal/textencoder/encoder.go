// Package textencoder runs a frozen pretrained text encoder of the BERT kind (Devlin et al. 2019),
// as sentence-transformers does (Reimers and Gurevych 2019).
//
//	file, err := textencoder.Convert(os.DirFS(folder), textencoder.Int8)
//	e, err := textencoder.Open(file)
//	cut := e.Encode("Where is my parcel?", vector)
//
// Convert reads a published folder, and writes the one file that coordinators and nodes hold. Open
// reads that file in place, so it may be mapped. The package runs no code of the folder's, and
// contacts nobody.
//
// Each text is computed alone. So its vector has the same bits, whatever else is encoded.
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

// metadataKey names the description among a file's metadata.
const metadataKey = "choir-encoder"

// Limits of an encoder. BERT's base model is within them.
const (
	MaxBytes  = 512 << 20 // of a converted file
	maxLayers = 24
	maxTokens = 512
	maxInner  = 4096
	maxIDs    = 1 << 20
	maxPrompt = 1024
)

// encoderConfig is the part of a file beside its tensors.
type encoderConfig struct {
	Version int       `json:"version"`
	Weights Precision `json:"weights"`
	IDs     int       `json:"ids"` // rows in the table of tokens
	Dim     int       `json:"dim"`
	Inner   int       `json:"inner"` // width within a feed-forward block
	Heads   int       `json:"heads"`
	Layers  int       `json:"layers"`
	Tokens  int       `json:"tokens"`  // the most in a text
	Epsilon float32   `json:"epsilon"` // of layer norms

	Pooling    string        `json:"pooling"`               // mean, cls or max
	Prompt     string        `json:"prompt,omitempty"`      // comes before each text
	SkipPrompt bool          `json:"skip_prompt,omitempty"` // whether pooling leaves it out
	Lower      bool          `json:"lower,omitempty"`       // whether texts are lowered first
	Tokeniser  tokens.Config `json:"tokeniser"`
	Bert       *bertSettings `json:"bert,omitempty"` // they override the tokeniser's; may be nil
}

// Precision is the type of an encoder's weights.
type Precision string

// Nodes run Int8. Float32 is the reference for it.
const (
	Int8    Precision = "int8"
	Float32 Precision = "float32"
)

// maxVersion is the newest version of a file. Version 2 adds tokens.Spaces.
const maxVersion = 2

// minVersion returns the oldest version that can describe the encoder. Earlier programs ignore keys
// that they do not know, so only the version makes them refuse a file that they would misread.
// Other files keep their version, and so their digest.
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
		return fmt.Errorf("version %d with weights in %.20q is not known; upgrade choir",
			d.Version, d.Weights)
	case !within(d.IDs, maxIDs) || !within(d.Dim, textvalue.MaxDim) || !within(d.Inner, maxInner) ||
		!within(d.Layers, maxLayers):
		return fmt.Errorf("it has %d tokens, %d layers and the widths %d and %d; "+
			"want at most %d, %d, %d and %d", d.IDs, d.Layers, d.Dim, d.Inner,
			maxIDs, maxLayers, textvalue.MaxDim, maxInner)
	case !within(d.Heads, d.Dim) || d.Dim%d.Heads != 0:
		return fmt.Errorf("%d heads do not divide the width %d", d.Heads, d.Dim)
	case d.Tokens < 3 || d.Tokens > maxTokens || !(d.Epsilon > 0 && d.Epsilon < 1):
		return errors.New("its length or the epsilon of its norms is out of range")
	case d.Pooling != "mean" && d.Pooling != "cls" && d.Pooling != "max":
		return fmt.Errorf("its pooling is %.30q, want mean, cls or max", d.Pooling)
	case len(d.Prompt) > maxPrompt:
		return fmt.Errorf("its prompt has more than %d bytes", maxPrompt)
	}
	return nil
}

// Encoder is safe for concurrent use.
type Encoder struct {
	encoderConfig
	tokeniser *tokens.Tokeniser
	network   network
	skipped   int // tokens that pooling leaves out
	scratch   scratchPool
}

// Open reads a file of Convert. It keeps the bytes, and only reads them. It copies no weights if
// they begin at a multiple of eight bytes.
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
		return nil, errors.New("the file is no encoder of choir's")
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

// Width is the length of a vector.
func (e *Encoder) Width() int { return e.Dim }

// MaxTokens is the largest number of tokens that the encoder reads of a text.
func (e *Encoder) MaxTokens() int { return e.Tokens }

// MemoryBytes is the most that one call of Encode takes, in bytes, beside the file. The encoder
// keeps that memory for as many calls as have run at once.
func (e *Encoder) MemoryBytes() int64 {
	return scratchBytes(&e.encoderConfig, max(e.Tokens, chunkTokens)) + tokeniserBytes
}

// tokeniserBytes bounds what a text that a row can hold takes on its way to tokens.
const tokeniserBytes = 768 << 10

// Tokenise returns the tokens that Encode reads, and whether the text has lost its end.
func (e *Encoder) Tokenise(text string) (ids []int32, cut bool) {
	return e.tokeniser.Append(nil, strings.ToValidUTF8(e.Prompt+text, "\ufffd"), e.Tokens)
}

// Encode writes a text's vector, of any length in space, to Width numbers. It reports whether the
// text was cut.
func (e *Encoder) Encode(text string, vector []float32) (cut bool) {
	ids, cut := e.Tokenise(text)
	s := e.scratch.get()
	e.pool(e.network.run(&e.encoderConfig, ids, s), vector[:e.Dim])
	e.scratch.put(s)
	return cut
}

// Round returns a text's vector as rows hold it, and whether the text was cut.
func (e *Encoder) Round(text string) (_ textvalue.Rounded, cut bool) {
	vector := make([]float32, e.Dim)
	cut = e.Encode(text, vector)
	return textvalue.Round(vector), cut || textvalue.IsFull(text)
}

// pool makes one vector of those of the tokens.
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
