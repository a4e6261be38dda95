package schemas

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"unicode/utf8"

	"choir.example/internal/data/textvalue"
)

// A text column with Keep or an Encoder stores the text itself, in the layout defined by package
// textvalue. With an Encoder, its features are the text's embedding vector. This package does not
// run encoders: the caller must replace texts with their embeddings before converting rows to
// features.

// vectorGain is the L2 norm to which an embedding is scaled in a row's features. The embedding then
// has the same total variance as sixteen standardised numeric columns, so one learning rate suits
// both kinds of feature. Existing releases depend on this value.
const vectorGain = 4

// KeepsText reports whether rows store the column's text itself, rather than only its hashed
// n-grams.
func (c *Column) KeepsText() bool { return c.Kind == Text && (c.Keep || c.Encoder != "") }

// hashesText reports whether the column's features are hashed n-grams.
func (c *Column) hashesText() bool { return c.Kind == Text && c.Encoder == "" }

// keepsForTrainer reports whether the column's text is kept for an external trainer rather than for
// an encoder.
func (c *Column) keepsForTrainer() bool { return c.Keep && c.hashesText() }

// passesText reports whether the schema's kind of inputs passes the column's text itself to the
// model.
func (s *Schema) passesText(c *Column) bool { return s.view.texts && c.keepsForTrainer() }

// holdsIDs reports whether the column's features are ids, which need an embedding table.
func (c *Column) holdsIDs() bool { return c.Kind == ID || c.Kind == Sequence || c.hashesText() }

// completeKept sets the default n-gram settings for a text column that specifies only Keep.
func (c *Column) completeKept() {
	if c.Keep && c.hashesText() && c.Length == 0 && c.tokeniser() == (Tokeniser{}) {
		c.Length, c.Buckets, c.Words, c.Characters = 64, 20_000, 2, 4
	}
}

func (c *Column) validateEncoder() error {
	digest, err := hex.DecodeString(c.Digest)
	switch {
	case c.Encoder == "" && (c.Digest != "" || c.Dim != 0):
		return errors.New("digest and dim are only valid together with encoder")
	case c.Encoder != "" && (!Readable(c.Encoder) || len(c.Encoder) > 1024):
		return fmt.Errorf("encoder %.40q is too long or has leading or trailing spaces", c.Encoder)
	case c.Digest == "" && c.Dim == 0:
		return nil
	case err != nil || len(digest) != 32 || hex.EncodeToString(digest) != c.Digest ||
		c.Dim < 1 || c.Dim > textvalue.MaxDim:
		return errors.New("the encoder's digest or dim is invalid; remove both settings")
	}
	return nil
}

// keep packs a non-empty text into the slice. It returns an error if the text is not valid UTF-8.
func (c *Column) keep(text string, into []float64) error {
	if !utf8.ValidString(text) {
		return errors.New("the text is not valid UTF-8")
	}
	textvalue.PutText(into, text)
	return nil
}

// checkText returns an error unless the values encode a text in a representation that the column
// allows.
func (c *Column) checkText(values []float64) error {
	if c.KeepsText() && textvalue.FormOf(values) >= textvalue.Text {
		if !textvalue.IsValid(values, c.Dim) {
			return errors.New("the values are not a valid encoding of a text")
		}
		return nil
	}
	if len(values) > c.Length && values[c.Length] != 0 {
		return fmt.Errorf("the text has more than %d n-gram ids", c.Length)
	}
	return c.checkIDs(values, c.Buckets, true)
}

// keptFeatures writes the features of a column that stores the text itself to x, for all rows. The
// features are the text's embedding if the column has an encoder, and otherwise its hashed n-grams.
// If an embedding is needed but has not been computed, the features are NaN, which makes training
// and prediction fail.
func (cs *columnStats) keptFeatures(c *Column, rows []Row, from int, x []float32, width int) {
	for k, row := range rows {
		values, into := row[from:from+c.values()], x[k*width:][:c.width()]
		switch form := textvalue.FormOf(values); {
		case form == textvalue.Missing:
		case form == textvalue.Vector && c.Dim > 0:
			textvalue.VectorOf(values, into, vectorGain)
			cs.centreVector(into)
		case c.Encoder != "":
			for i := range into {
				into[i] = float32(math.NaN())
			}
		case form == textvalue.Text:
			c.tokeniser().IDs(textvalue.TextOf(values), into)
		default:
			for i := range into {
				into[i] = float32(values[i])
			}
		}
	}
}

// textFeatures writes the bytes of each row's text to x, packed as features, for a model that reads
// the text itself. A row that stores only hashed n-grams gets NaN.
func textFeatures(rows []Row, from int, x []float32, width int) {
	for k, row := range rows {
		switch textvalue.FormOf(row[from:]) {
		case textvalue.Missing:
		case textvalue.Text:
			textvalue.FeaturesOf(row[from:], x[k*width:])
		default:
			x[k*width] = float32(math.NaN())
		}
	}
}

// drawText generates the features of a random one-letter text.
func drawText(rng *rand.Rand, x []float32) { x[0], x[1] = 1, float32('a'+rng.IntN(26)) }

// drawVector generates a random embedding for a column with an encoder.
func drawVector(rng *rand.Rand, x []float32) {
	for i := range x {
		x[i] = float32(rng.NormFloat64() * vectorGain / math.Sqrt(float64(len(x))))
	}
}

// convertText converts the values of another text column and writes them to into, which must be
// zeroed. It returns false for n-grams hashed with different settings, and for an embedding from a
// different encoder.
func (c *Column) convertText(from *Column, values, into []float64) bool {
	switch form := textvalue.FormOf(values); {
	case form == textvalue.Missing:
	case form == textvalue.Hashes && c.readsHashesOf(from):
		copy(into[:c.Length], values)
	case form == textvalue.Text && !c.KeepsText():
		_ = c.hash(textvalue.TextOf(values), into) // a text without words becomes missing
	case form == textvalue.Text, form == textvalue.Vector && c.Digest == from.Digest:
		copy(into, values)
	default:
		return false
	}
	return true
}

// readsHashesOf reports whether column c can use the hashed n-grams that the other column has
// stored. Both columns must have the same n-gram settings. A column with an encoder can hold
// n-grams in a table, but not in a job. Only a job's column has the encoder's Digest set.
func (c *Column) readsHashesOf(from *Column) bool {
	return c.Digest == "" && c.tokeniser() == from.tokeniser()
}
