// Package vectors replaces the texts in rows with their embeddings, for the schema columns that
// name an encoder. This must happen before rows are converted to features; see package textvalue.
package vectors

import (
	"encoding/hex"
	"fmt"
	"iter"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/encoding/blob"
)

// Encoder computes text embeddings. Implementations must be safe for concurrent use.
type Encoder interface {
	// Round returns a text's quantised embedding, and reports whether the text was truncated.
	Round(text string) (_ textvalue.Rounded, cut bool)
}

// Set maps digests to encoders.
type Set map[string]Encoder

// Digest returns the hexadecimal blob id of an encoder file. Schemas use it to identify the
// encoder.
func Digest(file []byte) string {
	id := blob.ID(file)
	return hex.EncodeToString(id[:])
}

// Columns yields the schema's columns that use a text encoder. The schema may be nil.
func Columns(s *schemas.Schema) iter.Seq[*schemas.Column] {
	return func(yield func(*schemas.Column) bool) {
		for i := 0; s != nil && i < len(s.Columns); i++ {
			if c := &s.Columns[i]; c.Encoder != "" && !yield(c) {
				return
			}
		}
	}
}

// NeedsEncoder reports whether any column of the schema names an encoder. The schema may be nil.
func NeedsEncoder(s *schemas.Schema) bool {
	for range Columns(s) {
		return true
	}
	return false
}

// EncodeRows replaces the texts in rows with their embeddings, and returns the number of texts that
// were truncated. Missing values and existing embeddings are left unchanged.
func (set Set) EncodeRows(s *schemas.Schema, rows []schemas.Row) (cut int, _ error) {
	for c := range Columns(s) {
		from, to := s.Place(c.Name)
		for _, row := range rows {
			switch values := row[from:to]; textvalue.FormOf(values) {
			case textvalue.Hashes:
				return cut, fmt.Errorf("column %s contains hashed n-grams, but its encoder needs the "+
					"original text", c.Name)
			case textvalue.Text:
				short, err := set.encodeRow(c, values)
				if err != nil {
					return cut, err
				}
				if short {
					cut++
				}
			}
		}
	}
	return cut, nil
}

func (set Set) encodeRow(c *schemas.Column, values []float64) (cut bool, _ error) {
	e := set[c.Digest]
	if e == nil {
		return false, fmt.Errorf("column %s needs the encoder %s, which is not loaded", c.Name, c.Encoder)
	}
	vector, cut := e.Round(textvalue.TextOf(values))
	if len(vector) != textvalue.RoundedLen(c.Dim) {
		return false, fmt.Errorf("column %s: the encoder's vectors do not have the expected dimension %d",
			c.Name, c.Dim)
	}
	textvalue.PutVector(values, vector)
	return cut, nil
}
