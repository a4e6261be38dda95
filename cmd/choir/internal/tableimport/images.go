package tableimport

import (
	"context"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/model/data"
	"choir.example/node"
	"choir.example/node/store"
)

// loadImages imports a directory, or a file that may refer to images by path, into a table.
func (c *Command) loadImages(
	ctx context.Context, t *cli.Terminal, h loader, schema *schemas.Schema, src node.Source,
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

// imageInliner replaces image paths with the image data during an import, because the node may not
// have permission to read the image files.
type imageInliner struct {
	loader
	schema *schemas.Schema
}

func (e imageInliner) Import(
	ctx context.Context, file io.Reader, src node.Source,
) (store.Imported, error) {
	as, err := withStoredDialect(ctx, e.loader, e.schema.Name, src)
	if err != nil {
		return store.Imported{}, err
	}
	rows := rowsfile.Embed(file, src.Name, e.schema, readers.Format(src.Format), as.CSV)
	src.Format, src.Size, src.Unrelated = data.Format(rows.Format), 0, true
	src.CSV = readers.CSV{Numbers: dialects.NumbersPoint, AsIs: src.CSV.AsIs}
	got, err := e.loader.Import(ctx, rows, src)
	skipped, refused := rows.End()
	if refused != nil {
		return got, usererr.WithKind(refused, store.ErrNotImported)
	}
	// This command found no validation warnings in the file, so report the node's warnings instead.
	// The node may find more, because it can compare the file with its stored rows.
	if len(skipped.Warnings) == 0 {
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

// saveDialect saves the file's format options in the table, and returns notes about them for the
// user. If saving fails, it returns a note rather than an error, because the file's rows have
// already been imported.
func (e imageInliner) saveDialect(ctx context.Context, read validate.Skipped) []string {
	if err := e.SetDialect(ctx, *read.Dialect); err != nil && len(read.Notes) > 0 {
		return []string{"pass the format flags again next time, because they could not be saved in " +
			"the table: " + err.Error()}
	}
	return read.Notes
}
