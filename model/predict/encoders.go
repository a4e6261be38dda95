package predict

import (
	"encoding/hex"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/textencoder"
	"choir.example/model"
)

// openEncoder verifies and opens the text encoder of a column. file is nil if the release does not
// include the encoder.
func openEncoder(c *schemas.Column, file []byte) (*textencoder.Encoder, error) {
	if file == nil {
		return nil, fmt.Errorf("column %s needs the text encoder %s, which is not in the file; use a "+
			"file from choir model pull, or add the encoder with choir model export FILE --to "+
			"NEW.safetensors",
			c.Name, c.Encoder)
	}
	if id := blob.ID(file); hex.EncodeToString(id[:]) != c.Digest {
		return nil, fmt.Errorf("%w: the encoder of column %s is damaged", model.ErrFormat, c.Name)
	}
	e, err := textencoder.Open(file)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", model.ErrFormat, err)
	}
	if e.Width() != c.Dim {
		return nil, fmt.Errorf("%w: the encoder of column %s produces vectors of length %d; expected %d",
			model.ErrFormat,
			c.Name, e.Width(), c.Dim)
	}
	return e, nil
}
