package datacmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/backupfile"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/node/store"
)

// backupCommand is `choir data backup`.
type backupCommand struct {
	localnode.Flag
	cli.OutputFlag
	backupfile.WriteFlags
	Table string `help:"Back up only this table. Default: all." placeholder:"NAME" identifier:""`

	SkipDamaged bool `help:"Leave out damaged blocks of rows, and say how many rows the backup lacks."`

	Successor string `help:"Make it the final backup: retire this node from private jobs for ever, and pass its ledger to the node of this name." placeholder:"NAME" identifier:""`
	Yes       bool   `help:"With --successor: do not ask for confirmation."`
}

// Help is the text of --help.
func (backupCommand) Help() string {
	return `The backup holds all tables, with schema, rows and feedback, and the privacy ledger, encrypted with
age. It does not hold the node's key and certificate. The command works while the node runs.

To move a node that takes part in private jobs, name the new node with --successor. See choir node
retire --help.

Example: choir data backup --recipient age1qz… n1.backup`
}

// Run writes a backup.
func (c *backupCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	lock, err := c.Lock(t)
	if err != nil {
		return err
	}
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	b, err := h.Budget()
	switch {
	case c.Successor != "" && err == nil:
		_, err = localnode.Retire(ctx, t, b, c.Successor, c.Yes)
	case c.Successor == "" && err != nil: // the rows are worth saving all the same
		fmt.Fprintf(t.Err, "choir: warning: the backup lacks the privacy ledger: %v\n", err)
		err = nil
	}
	if err != nil {
		return err
	}
	h = h.WithTable(c.Table)
	if !c.SkipDamaged {
		return c.Write(t, c.OutputFlag, func(w io.Writer) error { return h.Backup(ctx, w, lock) })
	}
	return c.Write(t, c.OutputFlag, func(w io.Writer) error {
		lacks, err := h.BackupSound(ctx, w, lock)
		if err != nil {
			return err
		}
		c.Facts = map[string]any{"lacks": append([]store.Loss{}, lacks...)}
		for _, l := range lacks {
			fmt.Fprintf(t.Err, "choir: warning: table %s: the backup lacks %s\n", l.Table, describeLoss(l))
		}
		return nil
	})
}
