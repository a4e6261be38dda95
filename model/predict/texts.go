package predict

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/textencoder"
)

// encodedColumn is a text column whose texts an encoder converts to embedding vectors.
type encodedColumn struct {
	name     string
	from, to int // the column occupies row[from:to]
	encoder  *textencoder.Encoder
}

// encodedColumns opens the text encoders that a schema names. files maps each encoder's digest to
// its file.
func encodedColumns(s *schemas.Schema, files map[string][]byte) (all []encodedColumn, err error) {
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Encoder == "" {
			continue
		}
		one := encodedColumn{name: c.Name}
		one.from, one.to = s.Place(c.Name)
		if one.encoder, err = openEncoder(c, files[c.Digest]); err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}

// encode replaces the column's text in a row with its embedding vector.
func (c *encodedColumn) encode(row schemas.Row, w *predictor.Warnings) {
	values := row[c.from:c.to]
	if textvalue.FormOf(values) != textvalue.Text {
		return
	}
	vector, cut := c.encoder.Round(textvalue.TextOf(values))
	textvalue.PutVector(values, vector)
	if cut {
		w.Add(c.name, 0, "the text exceeds the encoder's maximum length", "it was truncated")
	}
}
