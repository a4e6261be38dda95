package datacmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"choir.example/cmd/choir/internal/backupfile"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/usererr"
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

The command names the erasures and schema changes that the backup lacks, as far as the node can know
them. choir node status shows an alert until they are settled.

A restore never refunds privacy budget. On a different node, private jobs treat the budget of the
restored rows as fully spent, unless the backup is a final backup or a flag states how much the old
node spent. See choir node succeed --help.

Example: choir data restore --identity key.txt n1.backup`
}

// Run restores tables from a backup, and reports what the backup lacks.
func (c *restoreCommand) Run(ctx context.Context, t *cli.Terminal) error {
	result := map[string]any{}
	restored, err := c.restore(ctx, t, result)
	if !restored {
		return err
	}
	if report, err := c.ReviewRestore(ctx, t, false); err != nil {
		fmt.Fprintf(t.Err, "choir: warning: cannot check what the backup lacks: %v\n"+
			"  fix: repeat the erasures and schema changes made since the backup\n", err)
	} else if report != nil {
		result["restore"] = report
		fmt.Fprintln(t.Err, strings.Join(report.Lines(), "\n"))
		view.PrintRestoreSteps(t.Err, report)
	}
	if err == nil && c.JSON() {
		return cli.PrintJSON(t.Out, result)
	}
	return err
}

// restore restores the tables and the ledger. It prints them, or adds them to the JSON result. The
// tables can be restored even if it returns an error.
func (c *restoreCommand) restore(
	ctx context.Context, t *cli.Terminal, result map[string]any,
) (restored bool, err error) {
	claim, err := c.Claim()
	if err != nil {
		return false, err
	}
	file, size, unlock, err := backupfile.Open(t, c.File, "create a backup with choir data backup",
		c.Identity,
		c.Passphrase)
	if err != nil {
		return false, err
	}
	defer file.Close()
	h, done, err := c.OpenData(ctx, t)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, done()) }()
	meter := cli.NewMeter(t.Err, "restoring "+filepath.Base(c.File))
	_, err = h.Table(c.Table).Restore(ctx, cli.WithProgress(file, size, meter),
		unlock, size)
	meter.Finish()
	if err != nil {
		return false, backupfile.WithHint(err)
	}
	c.Table = localnode.ResolveTable(ctx, h, c.Table)
	spent, err := h.Succeed(ctx, claim)
	if err != nil && c.Given() {
		return true, usererr.WithHint(err,
			"the rows were restored, but their privacy budget counts as fully spent; to recover the "+
				"unspent budget, run choir node succeed")
	} else if err != nil {
		// Only warn, because the rows are restored and no claim was given.
		fmt.Fprintf(t.Err, "choir: warning: the privacy ledger may not have been restored: %v\n", err)
	}
	if !c.JSON() {
		defer view.PrintBudget(t.Err, spent, c.Reader())
		return true, printData(ctx, t, c.OutputFlag, h, c.Table)
	}
	if spent != nil {
		result["spent"] = spent
	}
	result["tables"], result["imports"], err = listData(ctx, h, c.Table)
	return true, err
}
