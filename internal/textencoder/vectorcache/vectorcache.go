// Package vectorcache has the form in which a node's store caches the vectors of its texts. It
// touches no file and runs no encoder.
package vectorcache

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/encoding/canon"
)

// Encoding is a text column with one encoder.
type Encoding struct {
	Column  string `json:"column"`
	Encoder string `json:"encoder"` // its name, for people
	Digest  string `json:"digest"`
	Dim     int    `json:"dim"`
}

// Encodings returns those that a job's or a release's schema needs. The schema may be nil.
func Encodings(s *schemas.Schema) (all []Encoding) {
	for i := 0; s != nil && i < len(s.Columns); i++ {
		if c := &s.Columns[i]; c.Digest != "" {
			all = append(all, Encoding{c.Name, c.Encoder, c.Digest, c.Dim})
		}
	}
	return all
}

// Same reports whether two encodings give the same vectors. One encoder may have several names.
func (e Encoding) Same(other Encoding) bool {
	return e.Column == other.Column && e.Digest == other.Digest
}

// Key stands for a text.
type Key [16]byte

// KeyOf returns the key of a text.
func KeyOf(text string) Key {
	sum := sha256.Sum256([]byte(text))
	return Key(sum[:])
}

// Vector is what an encoder has made of a text.
type Vector struct {
	Rounded textvalue.Rounded
	Cut     bool // the encoder read only the text's beginning
}

// Block has the vectors of the texts in one block of rows.
type Block map[Key]Vector

// Encode returns the block as bytes.
func (b Block) Encode() []byte {
	var w canon.Writer
	inOrder := func(x, y Key) int { return bytes.Compare(x[:], y[:]) }
	for _, key := range slices.SortedFunc(maps.Keys(b), inOrder) {
		w.Fixed(key[:])
		w.Bool(b[key].Cut)
		w.Fixed(b[key].Rounded)
	}
	return w.Buf
}

// Decode reads vectors of dim numbers. The block is empty if the bytes are malformed.
func Decode(encoded []byte, dim int) Block {
	b, r := Block{}, canon.NewReader(encoded)
	for r.More() {
		var key Key
		copy(key[:], r.Fixed(len(key)))
		cut := r.Bool()
		b[key] = Vector{r.Fixed(textvalue.RoundedLen(dim)), cut}
	}
	if r.Close() != nil {
		return Block{}
	}
	return b
}

// Progress says how far the training and validation rows of a table are encoded.
type Progress struct {
	Rows int `json:"rows"`
	Left int `json:"left"` // rows in blocks that are not wholly encoded
	Cut  int `json:"cut"`  // encoded rows whose text is longer than the encoder reads
}
