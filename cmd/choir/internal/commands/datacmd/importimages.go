package datacmd

import (
	"context"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/errkind"
	"choir.example/model/data"
	"choir.example/node"
)

// loadImages is load for a folder, or for a file that may name images by their paths.
func (c *importCommand) loadImages(
	ctx context.Context, t *cli.Terminal, h localnode.Data, schema *data.Schema, src node.Source,
) error {
	file, err := src.CSV.Open(c.File, schema)
	if err != nil {
		return cli.FileError("data", err)
	}
	defer file.Close()
	if src.Size, err = file.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	named, err := rowsfile.NamesImages(file, schema)
	if err != nil {
		return err
	}
	if named {
		h = embedding{h, schema}
	}
	return c.load(ctx, t, h, schema, file, src)
}

// embedding replaces the paths of images by their contents during an import, because the node may
// not be allowed to read those files.
type embedding struct {
	localnode.Data
	schema *data.Schema
}

func (e embedding) Import(
	ctx context.Context, file io.Reader, src node.Source,
) (node.Imported, error) {
	rows := rowsfile.Embed(file, src.Name, e.schema, src.Format, src.CSV)
	src.Format, src.Size = rows.Format, 0
	src.CSV = data.CSV{Numbers: data.NumbersPoint, AsIs: src.CSV.AsIs}
	got, err := e.Data.Import(ctx, rows, src)
	skipped, refused := rows.End()
	if refused != nil {
		return got, errkind.Of(refused, node.ErrNotImported)
	}
	if len(skipped.Warnings) == 0 { // only the node knows the table's earlier rows
		skipped.Warnings = got.Skipped.Warnings
	}
	got.Skipped = skipped
	return got, err
}
