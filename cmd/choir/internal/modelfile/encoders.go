package modelfile

import (
	"context"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
)

// ResolveSchema reads the schema file for a new model and loads the schema's text encoders.
func ResolveSchema(
	ctx context.Context, t *cli.Terminal, path string,
) (*schemas.Schema, encoderloader.Files, error) {
	s, err := rowsfile.ReadSchema(path)
	if err == nil {
		err = schemas.CheckBuiltinLabel(s)
	}
	if err != nil {
		return nil, encoderloader.Files{}, err
	}
	return encoderloader.Resolve(ctx, t, s, filepath.Dir(path))
}
