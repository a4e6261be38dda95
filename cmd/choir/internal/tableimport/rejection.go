package tableimport

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/importlog"
	"choir.example/node"
	"choir.example/node/store"
)

// Each table has an import log, in which it records the files that it rejects. An import can also
// fail before the table has received the whole file. The code below adds such failures to the
// import log, so that a failing nightly import does not go unnoticed.

// recordRejection records a rejected file in the import log of the target table, if that table can
// be determined. It ignores errors, because the command reports the error that caused the
// rejection.
func (c *Command) recordRejection(ctx context.Context, h target, kind importlog.Kind) {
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
	if h.Table(name).NoteRefusal(ctx, kind, c.File) == nil || name != "" {
		return
	}
	tables, _ := h.Tables(ctx)
	for _, table := range tables {
		if slices.Contains(c.likelyTables, table.Name) || c.AllTables && c.likelyTables == nil {
			_ = h.Table(table.Name).NoteRefusal(ctx, kind, c.File)
		}
	}
}

// recordUnreadable records the rejection of a file that cannot be opened.
func (c *Command) recordUnreadable(ctx context.Context, t *cli.Terminal) {
	// Do not record a failure to open standard input. It occurs only on a terminal, where the user
	// sees the error anyway.
	if c.File != "-" {
		c.recordRejectionAtNode(ctx, t, importlog.Unreadable)
	}
}

// recordRejectionAtNode opens the node's data and records a rejected file in the target table's
// import log. It ignores errors, and does nothing in a dry run.
func (c *Command) recordRejectionAtNode(ctx context.Context, t *cli.Terminal, kind importlog.Kind) {
	if c.DryRun {
		return
	}
	if h, done, err := c.OpenData(ctx, t); err == nil {
		c.Table = localnode.ResolveTable(ctx, h, c.Table)
		c.recordRejection(ctx, target{Controller: h}, kind)
		_ = done()
	}
}

// outcomeRecorder wraps a node's data during an import. It tracks whether the table has reached a
// decision on the file (accepted or rejected). Such a decision is already in the table's import
// log.
type outcomeRecorder struct {
	loader
	decided bool
}

func (v *outcomeRecorder) Import(
	ctx context.Context, file io.Reader, src node.Source,
) (store.Imported, error) {
	return v.record(v.loader.Import(ctx, file, src))
}

func (v *outcomeRecorder) ImportIDX(
	ctx context.Context, images io.Reader, length int64, labels io.Reader, src node.Source,
) (store.Imported, error) {
	return v.record(v.loader.ImportIDX(ctx, images, length, labels, src))
}

func (v *outcomeRecorder) record(got store.Imported, err error) (store.Imported, error) {
	v.decided = err == nil || errors.Is(err, store.ErrNotImported)
	return got, err
}
