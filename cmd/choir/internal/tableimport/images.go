package tableimport

import (
	"context"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/model/data"
	"choir.example/node"
)

// loadImages is load for a folder, or for a file that may name images by their paths.
func (c *Command) loadImages(
	ctx context.Context, t *cli.Terminal, h localnode.Data, schema *schemas.Schema, src node.Source,
) error {
	file, err := src.CSV.Open(c.File, schema)
	if err != nil {
		return usererr.FileError("data", err)
	}
	defer file.Close()
	if src.Size, err = file.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	named, err := rowsfile.HasImageField(file, schema)
	if err != nil {
		return err
	}
	if named {
		h, src.Unrelated = imageInliner{h, schema}, rowsfile.IsImageFolder(c.File)
	}
	return c.load(ctx, t, h, schema, file, src)
}

// imageInliner replaces the paths of images by their contents during an import, because the node
// may not be allowed to read those files.
type imageInliner struct {
	localnode.Data
	schema *schemas.Schema
}

func (e imageInliner) Import(
	ctx context.Context, file io.Reader, src node.Source,
) (node.Imported, error) {
	as, err := withStoredDialect(ctx, e.Data, e.schema.Name, src)
	if err != nil {
		return node.Imported{}, err
	}
	rows := rowsfile.Embed(file, src.Name, e.schema, readers.Format(src.Format), as.CSV)
	src.Format, src.Size, src.Unrelated = data.Format(rows.Format), 0, true
	src.CSV = readers.CSV{Numbers: dialects.NumbersPoint, AsIs: src.CSV.AsIs}
	got, err := e.Data.Import(ctx, rows, src)
	skipped, refused := rows.End()
	if refused != nil {
		return got, usererr.WithKind(refused, node.ErrNotImported)
	}
	if len(skipped.Warnings) == 0 { // only the node knows the table's earlier rows
		skipped.Warnings = got.Skipped.Warnings
	}
	if err == nil && !got.Already && skipped.Dialect != nil && *skipped.Dialect != *as.CSV.Earlier {
		skipped.Notes = e.saveDialect(ctx, skipped)
	} else {
		skipped.Notes = nil
	}
	got.Skipped = skipped
	return got, err
}

// saveDialect tells the table how the file was written, and returns the notes about that. The rows
// are stored already, so a failure is no error.
func (e imageInliner) saveDialect(ctx context.Context, read validate.Skipped) []string {
	if err := e.SetDialect(ctx, *read.Dialect); err != nil && len(read.Notes) > 0 {
		return []string{"give the flags again next time; the table cannot remember them: " + err.Error()}
	}
	return read.Notes
}
