package tableimport

import (
	"cmp"
	"context"
	"errors"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/importlog"
	"choir.example/node"
)

// A table records the files that it refuses. The command tells it of those that never reach it, or
// that break off on the way, so that a nightly import cannot fail unseen.

// noteRefusal tells the import's table of a refusal, if it is clear which table that is. The
// command has a better error to report than any from here.
func (c *Command) noteRefusal(ctx context.Context, h localnode.Data, kind importlog.Kind) {
	if c.DryRun || ctx.Err() != nil {
		return
	}
	name := c.Table
	if c.Schema != "" {
		if schema, err := rowsfile.ReadTableSchema(c.Schema); err == nil {
			name = cmp.Or(name, schema.Name)
		} else {
			kind = importlog.Unreadable
		}
	}
	_ = h.WithTable(name).NoteRefusal(ctx, kind)
}

// noteUnreadable is noteRefusal for a file that cannot be opened.
func (c *Command) noteUnreadable(ctx context.Context, t *cli.Terminal) {
	if c.File != "-" { // otherwise standard input is a terminal, so a person reads the error
		c.noteAtNode(ctx, t, importlog.Unreadable)
	}
}

// noteAtNode is noteRefusal before the node's data is open.
func (c *Command) noteAtNode(ctx context.Context, t *cli.Terminal, kind importlog.Kind) {
	if c.DryRun {
		return
	}
	if h, done, err := c.OpenData(ctx, t); err == nil {
		c.noteRefusal(ctx, h, kind)
		_ = done()
	}
}

// verdict notices whether a table has taken or refused a file.
type verdict struct {
	localnode.Data
	given bool
}

func (v *verdict) Import(
	ctx context.Context, file io.Reader, src node.Source,
) (node.Imported, error) {
	return v.see(v.Data.Import(ctx, file, src))
}

func (v *verdict) ImportIDX(
	ctx context.Context, images io.Reader, length int64, labels io.Reader, src node.Source,
) (node.Imported, error) {
	return v.see(v.Data.ImportIDX(ctx, images, length, labels, src))
}

func (v *verdict) see(got node.Imported, err error) (node.Imported, error) {
	v.given = err == nil || errors.Is(err, node.ErrNotImported)
	return got, err
}
