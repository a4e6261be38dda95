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

// restoreCommand implements `choir data restore`.
type restoreCommand struct {
	localnode.Flag
	cli.OutputFlag
	backupfile.ReadFlags
	localnode.ClaimFlags
	Table string `help:"Restore only this table. Default: all tables in the backup." placeholder:"NAME"`
}

// Help returns the detailed text for --help.
func (restoreCommand) Help() string {
	return `Restores the tables in a backup. These tables must have no rows on this node; other tables are not
changed. If the backup is damaged or was encrypted for another recipient, nothing is restored.

A restore never refunds privacy budget. On a different node, private jobs treat the budget of the
restored rows as fully spent, unless the backup is a final backup or a flag states how much the old
node spent. See choir node succeed --help.

Example: choir data restore --identity key.txt n1.backup`
}

// Run restores tables from a backup.
func (c *restoreCommand) Run(ctx context.Context, t *cli.Terminal) (err error) {
	claim, err := c.Claim()
	if err != nil {
		return err
	}
	file, size, unlock, err := backupfile.Open(t, c.File, "create a backup with choir data backup",
		c.Identity,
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
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	spent, err := b.Succeed(ctx, claim)
	if err != nil && c.Given() {
		return usererr.WithHint(err,
			"the rows were restored, but their privacy budget counts as fully spent; to recover the "+
				"unspent budget, run choir node succeed")
	} else if err != nil {
		// Only warn, because this call fails if the running node is an older version of choir.
		fmt.Fprintf(t.Err, "choir: warning: the privacy ledger may not have been restored: %v\n", err)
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
