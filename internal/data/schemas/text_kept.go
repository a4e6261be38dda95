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

// A text column with Keep or an Encoder holds the text itself, as package textvalue lays it out.
// With an Encoder its features are the text's vector. This package runs no encoder: whoever has one
// puts vectors in place of the texts, before the rows become features.

// vectorGain is the length of a vector among a row's features. It weighs as much as sixteen
// standardised numbers, so that one learning rate suits both. Releases depend on it.
const vectorGain = 4

// KeepsText reports whether the column's rows hold texts, and not only their hashed n-grams.
func (c *Column) KeepsText() bool { return c.Kind == Text && (c.Keep || c.Encoder != "") }

// hashesText reports whether the column's features are hashed n-grams.
func (c *Column) hashesText() bool { return c.Kind == Text && c.Encoder == "" }

// keepsForTrainer reports whether a trainer gets the column's texts.
func (c *Column) keepsForTrainer() bool { return c.Keep && c.hashesText() }

// passesText reports whether the column's features in this view are the text itself.
func (s *Schema) passesText(c *Column) bool { return s.view.texts && c.keepsForTrainer() }

// holdsIDs reports whether the column's features are ids.
func (c *Column) holdsIDs() bool { return c.Kind == ID || c.Kind == Sequence || c.hashesText() }

// completeKept gives the usual n-grams to a column that says only that it keeps its texts.
func (c *Column) completeKept() {
	if c.Keep && c.hashesText() && c.Length == 0 && c.tokeniser() == (Tokeniser{}) {
		c.Length, c.Buckets, c.Words, c.Characters = 64, 20_000, 2, 4
	}
}

func (c *Column) validateEncoder() error {
	digest, err := hex.DecodeString(c.Digest)
	switch {
	case c.Encoder == "" && (c.Digest != "" || c.Dim != 0):
		return errors.New("digest and dim describe an encoder, but the column names none")
	case c.Encoder != "" && (!Readable(c.Encoder) || len(c.Encoder) > 1024):
		return fmt.Errorf("encoder %.40q is padded or too long", c.Encoder)
	case c.Digest == "" && c.Dim == 0:
		return nil
	case err != nil || len(digest) != 32 || hex.EncodeToString(digest) != c.Digest ||
		c.Dim < 1 || c.Dim > textvalue.MaxDim:
		return errors.New("digest and dim are not those of an encoder; leave both out")
	}
	return nil
}

// keep writes a text that is not empty into the column's values.
func (c *Column) keep(text string, into []float64) error {
	if !utf8.ValidString(text) {
		return errors.New("the text is not UTF-8")
	}
	textvalue.PutText(into, text)
	return nil
}

// checkText returns an error unless the values are a text in a form that the column may have.
func (c *Column) checkText(values []float64) error {
	if c.KeepsText() && textvalue.FormOf(values) >= textvalue.Text {
		if !textvalue.IsValid(values, c.Dim) {
			return errors.New("its values are not a text")
		}
		return nil
	}
	if len(values) > c.Length && values[c.Length] != 0 {
		return fmt.Errorf("it has more than %d ids", c.Length)
	}
	return c.checkIDs(values, c.Buckets, true)
}

// keptFeatures is columnStats.features for a column that keeps its texts. A text that nobody has
// encoded becomes NaN, which stops training and predictions.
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

// textFeatures is keptFeatures for a view that passes the text on. Hashes become NaN.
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

// drawText draws the features of a text of one letter.
func drawText(rng *rand.Rand, x []float32) { x[0], x[1] = 1, float32('a'+rng.IntN(26)) }

// drawVector draws the features of a column with an encoder.
func drawVector(rng *rand.Rand, x []float32) {
	for i := range x {
		x[i] = float32(rng.NormFloat64() * vectorGain / math.Sqrt(float64(len(x))))
	}
}

// convertText writes the values of another text column into zeros. It reports false for hashes that
// this column cannot read, and for another encoder's vector.
func (c *Column) convertText(from *Column, values, into []float64) bool {
	switch form := textvalue.FormOf(values); {
	case form == textvalue.Missing:
	case form == textvalue.Hashes && c.readsHashesOf(from):
		copy(into[:c.Length], values)
	case form == textvalue.Text && !c.KeepsText():
		_ = c.hash(textvalue.TextOf(values), into) // a text without words is missing
	case form == textvalue.Text, form == textvalue.Vector && c.Digest == from.Digest:
		copy(into, values)
	default:
		return false
	}
	return true
}

// readsHashesOf reports whether the column can take the hashed n-grams of another. A table's column
// can hold them beside an encoder; a job's, which has the encoder's digest, cannot use them.
func (c *Column) readsHashesOf(from *Column) bool {
	return c.Digest == "" && c.tokeniser() == from.tokeniser()
}
