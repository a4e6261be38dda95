// Package encoderloader loads the pretrained text encoders that a schema names. It reads an encoder
// from a directory or downloads it from a model hub, converts and caches it, and applies it to
// rows.
//
//	s, files, err := encoderloader.Resolve(ctx, t, s, filepath.Dir(schemaFile))
//	truncated, err := files.Put(ctx, t, s, rows)
//
// Only commands use this package. Nodes get their encoders from coordinators.
package encoderloader

import (
	"context"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
	"choir.example/internal/textencoder"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
)

// Files holds encoders, keyed by digest. The zero value is an empty set.
type Files struct {
	Bytes map[string][]byte // encoder files, converted to choir's format
	Set   vectors.Set
}

// Add adds a converted encoder file to f, and returns its digest and the dimension of its vectors.
func (f *Files) Add(file []byte) (digest string, dim int, _ error) {
	e, err := textencoder.Open(file)
	if err != nil {
		return "", 0, err
	}
	if f.Bytes == nil {
		f.Bytes, f.Set = map[string][]byte{}, vectors.Set{}
	}
	digest = vectors.Digest(file)
	f.Bytes[digest], f.Set[digest] = file, e
	return digest, e.Width(), nil
}

// Resolve loads the text encoders that the schema s names. It returns their files and a copy of the
// schema. The copy records each encoder's digest and vector dimension.
//
// Encoder directories are relative to `dir`. The copy of the schema keeps only the base name of
// each directory. If a column already has a digest, the encoder must match it. If s is nil or has
// no encoders, Resolve returns s unchanged and reads nothing.
func Resolve(
	ctx context.Context, t *cli.Terminal, s *schemas.Schema, dir string,
) (*schemas.Schema, Files, error) {
	var files Files
	if !vectors.NeedsEncoder(s) {
		return s, files, nil
	}
	resolved := *s
	resolved.Columns = slices.Clone(s.Columns)
	for c := range vectors.Columns(&resolved) {
		if err := files.resolve(ctx, t, c, dir); err != nil {
			return nil, Files{}, err
		}
	}
	return &resolved, files, nil
}

func (f *Files) resolve(ctx context.Context, t *cli.Terminal, c *schemas.Column, dir string) error {
	from := locate(c.Encoder, dir)
	file, err := userCache().byDigest(c.Digest), error(nil)
	if file == nil {
		if file, err = from.read(ctx, t); err != nil {
			return withHint(fmt.Errorf("column %s: encoder %s: %w", c.Name, c.Encoder, err))
		}
	}
	digest, dim, err := f.Add(file)
	if err != nil {
		return fmt.Errorf("column %s: encoder %s: %w", c.Name, c.Encoder, err)
	}
	if c.Digest != "" && c.Digest != digest {
		return usererr.WithHint(fmt.Errorf("column %s: encoder %s has digest %.12s; expected %.12s",
			c.Name, c.Encoder, digest, c.Digest),
			"to train with this encoder, remove the column's digest and dim keys from the schema")
	}
	c.Encoder, c.Digest, c.Dim = from.name, digest, dim
	return nil
}
