package modelfile

import (
	"context"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoders"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
)

// ResolveSchema reads the schema file for a model that is yet to be made, and gets its encoders.
func ResolveSchema(
	ctx context.Context, t *cli.Terminal, path string,
) (*schemas.Schema, encoders.Files, error) {
	s, err := rowsfile.ReadSchema(path)
	if err != nil {
		return nil, encoders.Files{}, err
	}
	return encoders.Resolve(ctx, t, s, filepath.Dir(path))
}
