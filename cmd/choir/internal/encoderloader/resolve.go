// Package encoderloader loads the pretrained text encoders that a schema names. It reads a folder
// or downloads from a model hub, converts and caches the encoder, and applies it to rows.
//
//	s, files, err := encoderloader.Resolve(ctx, t, s, filepath.Dir(schemaFile))
//	cut, err := files.Put(ctx, t, s, rows)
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

// Files has encoders by their digests. The zero value has none.
type Files struct {
	Bytes map[string][]byte // choir's converted files
	Set   vectors.Set
}

// Add opens a converted file, and returns its digest and the length of its vectors.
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

// Resolve returns a copy of the schema whose encoders have their digest and dim, and their files.
// Folders are relative to dir; the copy has only their last names. A column that has a digest keeps
// it. A schema without encoders, or nil, is returned as it is, and nothing is read.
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
		return usererr.WithHint(fmt.Errorf("column %s: encoder %s has the digest %.12s, want %.12s",
			c.Name, c.Encoder, digest, c.Digest),
			"to train with this encoder, take digest and dim out of the schema")
	}
	c.Encoder, c.Digest, c.Dim = from.name, digest, dim
	return nil
}
