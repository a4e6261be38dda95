//go:build !js

package predict

import (
	"encoding/hex"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/textencoder"
	"choir.example/model"
)

// openEncoder checks and opens the encoder of a column. The file is nil if the release lacks it.
func openEncoder(c *schemas.Column, file []byte) (textEncoder, error) {
	if file == nil {
		return nil, fmt.Errorf("column %s needs the encoder %s, which the file does not carry; take "+
			"the file of choir model pull, or add it with choir model export FILE --to NEW.safetensors",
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
		return nil, fmt.Errorf("%w: the vectors of column %s have %d numbers, want %d", model.ErrFormat,
			c.Name, e.Width(), c.Dim)
	}
	return e, nil
}
