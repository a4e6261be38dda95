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

// backupCommand implements `choir data backup`.
type backupCommand struct {
	localnode.Flag
	cli.OutputFlag
	backupfile.WriteFlags
	Table string `help:"Back up only this table. Default: all." placeholder:"NAME"`

	SkipDamaged bool `help:"Skip damaged blocks of rows, and report how many rows are missing from the backup."`

	Successor string `help:"Make this the final backup: permanently retire this node from private jobs, and transfer its privacy ledger to the named node." placeholder:"NAME" identifier:""`
	Yes       bool   `help:"With --successor: do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (backupCommand) Help() string {
	return `Writes a backup, encrypted with age, of the privacy ledger, the HTTP token and all tables, including
their schemas, rows, feedback and idempotency keys. The backup does not contain the node's key and
certificate. You can take it while the node is running.

To move a node that participates in private jobs, name the new node with --successor. See choir node
retire --help.

Example: choir data backup --recipient age1qz… n1.backup`
}

// Run writes a backup.
func (c *backupCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	lock, err := c.Lock(t)
	if err != nil {
		return err
	}
	h, done, err := c.AllowMoved().OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	err = h.CheckLedger(ctx)
	switch {
	case c.Successor != "" && err == nil:
		_, err = localnode.Retire(ctx, t, h, c.Successor, c.Yes)
	// The privacy ledger is unavailable. The user named no successor node that would need the
	// ledger, so back up only the rows.
	case c.Successor == "" && err != nil:
		fmt.Fprintf(t.Err, "choir: warning: the backup does not include the privacy ledger: %v\n", err)
		err = nil
	}
	if err != nil {
		return err
	}
	h = h.Table(c.Table)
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
			fmt.Fprintf(t.Err, "choir: warning: table %s: the backup is missing %s\n",
				l.Table, describeLoss(l))
		}
		return nil
	})
}
