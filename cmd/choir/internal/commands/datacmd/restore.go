package datacmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"choir.example/cmd/choir/internal/backupfile"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// restoreCommand is `choir data restore`.
type restoreCommand struct {
	localnode.Flag
	cli.OutputFlag
	backupfile.ReadFlags
	localnode.ClaimFlags
	Table string `help:"Restore only this table. Default: all that the backup has." placeholder:"NAME" identifier:""`
}

// Help is the text of --help.
func (restoreCommand) Help() string {
	return `Restores the tables of a backup. They must have no rows here; other tables stay as they are. If the
backup is damaged or made for somebody else, it restores nothing.

A restore gives no privacy budget back. On another node the rows count as spent in private jobs,
unless the backup is final, or a flag says what the old node has spent. See choir node succeed --help.

Example: choir data restore --identity key.txt n1.backup`
}

// Run reads a backup.
func (c *restoreCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	claim, err := c.Claim()
	if err != nil {
		return err
	}
	file, size, unlock, err := backupfile.Open(t, c.File, "choir data backup writes one", c.Identity,
		c.Passphrase)
	if err != nil {
		return err
	}
	defer file.Close()
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	b, err := h.Budget()
	if err != nil {
		return err
	}
	meter := cli.NewMeter(t.Err, "restoring "+filepath.Base(c.File))
	_, err = h.WithTable(c.Table).Restore(ctx, cli.WithProgress(file, size, meter),
		unlock, size)
	meter.Finish()
	if err != nil {
		return backupfile.WithHint(err)
	}
	spent, err := b.Succeed(ctx, claim)
	if err != nil && c.Given() {
		return usererr.WithHint(err,
			"the rows are restored, and count as spent; go on with choir node succeed")
	} else if err != nil { // a running node of an earlier version
		fmt.Fprintf(t.Err, "choir: warning: the privacy ledger may not be restored: %v\n", err)
	}
	return c.print(ctx, t, h, spent)
}

func (c *restoreCommand) print(
	ctx context.Context, t *cli.Terminal, h localnode.Data, spent *node.Spent,
) error {
	if !c.JSON() || spent == nil {
		defer view.PrintBudget(t.Err, spent)
		return printData(ctx, t, c.OutputFlag, h, c.Table)
	}
	tables, imports, err := listData(ctx, h, c.Table)
	if err != nil {
		return err
	}
	return cli.PrintJSON(t.Out, map[string]any{"imports": imports, "tables": tables, "spent": spent})
}
