package nodecmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/usererr"
)

// retireCommand is `choir node retire`.
type retireCommand struct {
	localnode.Flag
	cli.OutputFlag
	File      string `arg:"" help:"The final ledger to write." type:"path"`
	Successor string `required:"" help:"Name of the node that takes over. It need not be enrolled yet." placeholder:"NAME" identifier:""`
	Yes       bool   `help:"Do not ask for confirmation."`
	Force     bool   `help:"Overwrite an existing file."`
}

// Help is the text of --help.
func (retireCommand) Help() string {
	return `Writes the node's signed final ledger: what its rows have spent in private jobs. Only the successor
can use it, and the name cannot be changed afterwards. From now on this node takes part in no
private job; it is revoked when the successor takes over. The node may be running or stopped.

choir data backup --successor does the same, and puts the final ledger into a backup.

Example: choir node retire --successor n2 n1.final`
}

// Run writes the final ledger.
func (c *retireCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if err := cli.CheckOverwrite(c.File, c.Force); err != nil {
		return err
	}
	return c.WithBudget(ctx, t, func(b localnode.Budget) error {
		final, err := localnode.Retire(ctx, t, b, c.Successor, c.Yes)
		if err != nil {
			return err
		}
		if err := cli.WriteNew(c.File, final, c.Force); err != nil {
			return usererr.WithHint(err, "the node has retired; repeat the command with another file")
		}
		return c.PrintResult(t, t.Out, map[string]any{"file": c.File, "successor": c.Successor},
			"the node has retired from private jobs; restore its backup on %s, and run there: "+
				"choir node succeed --final-ledger %s", c.Successor, c.File)
	})
}
