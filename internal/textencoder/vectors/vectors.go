// Package vectors puts the vectors of texts into rows, where a schema's columns name an encoder.
// Rows need that before they become features; see package textvalue.
package vectors

import (
	"encoding/hex"
	"fmt"
	"iter"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/encoding/blob"
)

// Encoder makes vectors. It is safe for concurrent use.
type Encoder interface {
	// Round returns a text's vector, and whether the encoder read only its beginning.
	Round(text string) (_ textvalue.Rounded, cut bool)
}

// Set has encoders by their digests.
type Set map[string]Encoder

// Digest returns the name of an encoder's file in schemas: its id as a blob.
func Digest(file []byte) string {
	id := blob.ID(file)
	return hex.EncodeToString(id[:])
}

// Columns yields the columns that name an encoder. The schema may be nil.
func Columns(s *schemas.Schema) iter.Seq[*schemas.Column] {
	return func(yield func(*schemas.Column) bool) {
		for i := 0; s != nil && i < len(s.Columns); i++ {
			if c := &s.Columns[i]; c.Encoder != "" && !yield(c) {
				return
			}
		}
	}
}

// NeedsEncoder reports whether a column names an encoder. The schema may be nil.
func NeedsEncoder(s *schemas.Schema) bool {
	for range Columns(s) {
		return true
	}
	return false
}

// EncodeRows replaces the texts in rows by their vectors, and returns how many texts were cut.
// Missing texts and vectors stay.
func (set Set) EncodeRows(s *schemas.Schema, rows []schemas.Row) (cut int, _ error) {
	for c := range Columns(s) {
		from, to := s.Place(c.Name)
		for _, row := range rows {
			switch values := row[from:to]; textvalue.FormOf(values) {
			case textvalue.Hashes:
				return cut, fmt.Errorf("column %s has hashes, and its encoder needs the text", c.Name)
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
		return false, fmt.Errorf("column %s needs the encoder %s, which is not here", c.Name, c.Encoder)
	}
	vector, cut := e.Round(textvalue.TextOf(values))
	if len(vector) != textvalue.RoundedLen(c.Dim) {
		return false, fmt.Errorf("column %s: the encoder's vectors do not have %d numbers", c.Name, c.Dim)
	}
	textvalue.PutVector(values, vector)
	return cut, nil
}
