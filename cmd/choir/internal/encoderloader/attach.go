package encoderloader

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// Attach embeds the text encoders that schema s uses in a model file (`head`), and returns the
// combined file. The schema may be nil.
func (f Files) Attach(head []byte, s *schemas.Schema) ([]byte, error) {
	if err := f.CheckComplete(s); err != nil {
		return nil, err
	}
	attached := map[string][]byte{}
	for c := range vectors.Columns(s) {
		attached[c.Digest] = f.Bytes[c.Digest]
	}
	return safetensors.Attach(head, attached)
}

// Detach adds the encoders that are embedded in a model file to f, and returns the model file
// without them.
func (f *Files) Detach(file []byte) (head []byte, _ error) {
	head, attached, err := safetensors.Detach(file)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", model.ErrFormat, err)
	}
	for name, body := range attached {
		if digest, _, err := f.Add(body); err != nil {
			return nil, fmt.Errorf("%w: %w", model.ErrFormat, err)
		} else if digest != name {
			return nil, fmt.Errorf("%w: the embedded encoder is damaged", model.ErrFormat)
		}
	}
	return head, nil
}

// CheckComplete returns an error if f lacks an encoder that a column of the model's schema needs.
func (f Files) CheckComplete(s *schemas.Schema) error {
	for c := range vectors.Columns(s) {
		if f.Bytes[c.Digest] == nil {
			return usererr.WithHint(fmt.Errorf("column %s needs the encoder %s, which is not embedded in "+
				"the model file",
				c.Name, c.Encoder), "download the model with choir model pull, or embed the encoder with "+
				"choir model export FILE --to NEW.safetensors")
		}
	}
	return nil
}

// FetchMissing adds to f any missing text encoders that the schema needs. It takes each encoder
// from the user's cache if possible, and calls `fetch` otherwise.
func (f *Files) FetchMissing(s *schemas.Schema, fetch func(*schemas.Column) ([]byte, error)) error {
	for c := range vectors.Columns(s) {
		if f.Bytes[c.Digest] != nil {
			continue
		}
		file, err := userCache().byDigest(c.Digest), error(nil)
		if file == nil {
			file, err = fetch(c)
		}
		if err == nil {
			_, _, err = f.Add(file)
		}
		if err != nil {
			return err
		}
	}
	return f.CheckComplete(s)
}
