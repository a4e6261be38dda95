package nodecmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// retireCommand is `choir node retire`.
type retireCommand struct {
	localnode.Flag
	cli.OutputFlag
	File      string `arg:"" help:"File to write the final ledger to." type:"path"`
	Successor string `required:"" help:"Name of the node that takes over. It need not be enrolled yet." placeholder:"NAME" identifier:""`
	Yes       bool   `help:"Do not ask for confirmation."`
	Force     bool   `help:"Overwrite an existing file."`
}

// Help returns the detailed text for --help.
func (retireCommand) Help() string {
	return `Writes the node's signed final ledger, which records the privacy budget that its rows have
spent in private jobs. Only the named successor can use the ledger, and the successor cannot be
changed later. This node then no longer participates in private jobs, and it is revoked when the
successor takes over. The command works whether or not the node is running.

choir data backup --successor does the same, and includes the final ledger in a backup.

Example: choir node retire --successor n2 n1.final`
}

// Run retires the node from private jobs, and writes its final privacy ledger to a file for the
// node that replaces it.
func (c *retireCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if err := cli.CheckOverwrite(c.File, c.Force); err != nil {
		return err
	}
	return c.WithBudget(ctx, t, func(b *node.Controller) error {
		final, err := localnode.Retire(ctx, t, b, c.Successor, c.Yes)
		if err != nil {
			return err
		}
		if err := cli.WriteNew(c.File, final, c.Force); err != nil {
			return usererr.WithHint(err, "the node has retired, but its final ledger was not saved; "+
				"repeat the command with a different file")
		}
		return c.PrintResult(t, t.Out, map[string]any{"file": c.File, "successor": c.Successor},
			"the node has retired from private jobs; restore its backup on %s, then run this command on "+
				"that node: choir node succeed --final-ledger %s", c.Successor, c.File)
	})
}
