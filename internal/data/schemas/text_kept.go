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

// A text column stores the text itself if Column.Keep or Column.Encoder is set. Package textvalue
// defines the layout. If the column has an encoder, its features are the text's embedding vector.
// This package does not run encoders: the caller must replace texts with their embeddings before
// converting rows to features.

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

// passesText reports whether the model receives the column's original text rather than its hashed
// n-grams. This depends on the schema's input encoding.
func (s *Schema) passesText(c *Column) bool { return s.view.texts && c.keepsForTrainer() }

// holdsIDs reports whether the column's features are ids, which need an embedding table.
func (c *Column) holdsIDs() bool { return c.Kind == ID || c.Kind == Sequence || c.hashesText() }

// completeKept fills in the default n-gram settings of a text column that sets Column.Keep but has
// no encoder and no n-gram settings.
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

// keep stores a non-empty text in `into`, packed as float64 values. It returns an error if the text
// is not valid UTF-8.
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

// textFeatures writes the bytes of each row's text to the feature matrix x. It is used for models
// that read the original text. If a row stores only hashed n-grams, it writes NaN instead.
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

// convertText converts a text from the format of column `from` to the format of column c. It writes
// the result to `into`, which must be zeroed. It returns false if conversion is impossible: the
// n-grams were hashed with different settings, or the embedding comes from a different encoder.
func (c *Column) convertText(from *Column, values, into []float64) bool {
	switch form := textvalue.FormOf(values); {
	case form == textvalue.Missing:
	case form == textvalue.Hashes && c.readsHashesOf(from):
		copy(into[:c.Length], values)
	case form == textvalue.Text && !c.KeepsText():
		// on error (a text without words), the value stays missing
		_ = c.hash(textvalue.TextOf(values), into)
	case form == textvalue.Text, form == textvalue.Vector && c.Digest == from.Digest:
		copy(into, values)
	default:
		return false
	}
	return true
}

// readsHashesOf reports whether column c can use the hashed n-grams stored by column `from`. Both
// columns must have the same n-gram settings. In addition, c must not be a job's column with a text
// encoder (c.Digest is set), because such a column needs the original text.
func (c *Column) readsHashesOf(from *Column) bool {
	return c.Digest == "" && c.tokeniser() == from.tokeniser()
}
