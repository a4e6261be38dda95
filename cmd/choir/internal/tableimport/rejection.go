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

// recordRejection tells the import's table of a refusal, if it is clear which table that is. The
// command has a better error to report than any from here.
func (c *Command) recordRejection(ctx context.Context, h localnode.Data, kind importlog.Kind) {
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

// recordUnreadable is recordRejection for a file that cannot be opened.
func (c *Command) recordUnreadable(ctx context.Context, t *cli.Terminal) {
	if c.File != "-" { // otherwise standard input is a terminal, so a person reads the error
		c.recordRejectionAtNode(ctx, t, importlog.Unreadable)
	}
}

// recordRejectionAtNode is recordRejection before the node's data is open.
func (c *Command) recordRejectionAtNode(ctx context.Context, t *cli.Terminal, kind importlog.Kind) {
	if c.DryRun {
		return
	}
	if h, done, err := c.OpenData(ctx, t); err == nil {
		c.recordRejection(ctx, h, kind)
		_ = done()
	}
}

// outcomeRecorder notices whether a table has taken or refused a file.
type outcomeRecorder struct {
	localnode.Data
	decided bool
}

func (v *outcomeRecorder) Import(
	ctx context.Context, file io.Reader, src node.Source,
) (node.Imported, error) {
	return v.record(v.Data.Import(ctx, file, src))
}

func (v *outcomeRecorder) ImportIDX(
	ctx context.Context, images io.Reader, length int64, labels io.Reader, src node.Source,
) (node.Imported, error) {
	return v.record(v.Data.ImportIDX(ctx, images, length, labels, src))
}

func (v *outcomeRecorder) record(got node.Imported, err error) (node.Imported, error) {
	v.decided = err == nil || errors.Is(err, node.ErrNotImported)
	return got, err
}
