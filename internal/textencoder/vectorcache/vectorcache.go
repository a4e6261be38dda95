// Package vectorcache defines the format in which a node's store caches text embeddings. It does no
// file I/O and runs no encoder.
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

// Encoding identifies a text column together with the encoder that is applied to it.
type Encoding struct {
	Column  string `json:"column"`
	Encoder string `json:"encoder"` // the encoder's display name
	Digest  string `json:"digest"`
	Dim     int    `json:"dim"`
}

// Encodings returns the encodings that the schema of a job or release requires. The schema may be
// nil.
func Encodings(s *schemas.Schema) (all []Encoding) {
	for i := 0; s != nil && i < len(s.Columns); i++ {
		if c := &s.Columns[i]; c.Digest != "" {
			all = append(all, Encoding{c.Name, c.Encoder, c.Digest, c.Dim})
		}
	}
	return all
}

// Same reports whether two encodings produce the same vectors. It compares digests, because one
// encoder may have several names.
func (e Encoding) Same(other Encoding) bool {
	return e.Column == other.Column && e.Digest == other.Digest
}

// Key identifies a text by its truncated SHA-256 hash.
type Key [16]byte

// KeyOf returns the key of a text.
func KeyOf(text string) Key {
	sum := sha256.Sum256([]byte(text))
	return Key(sum[:])
}

// Vector is the cached embedding of a text.
type Vector struct {
	Rounded textvalue.Rounded
	Cut     bool // whether the text was truncated
}

// Block holds the embeddings of the texts in one block of rows.
type Block map[Key]Vector

// Encode returns the block's binary encoding, with entries sorted by key.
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

// Decode decodes a block of vectors with dimension dim. It returns an empty block if the input is
// malformed.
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

// Progress reports how many of a table's training and validation rows have been encoded.
type Progress struct {
	Rows int `json:"rows"`
	// `Left` is the number of rows that remain to be encoded. Rows are stored in blocks. If a block
	// is only partly encoded, all its rows count as remaining.
	Left int `json:"left"`
	Cut  int `json:"cut"` // number of encoded rows whose text was truncated
}
