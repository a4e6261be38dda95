package nodecmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// succeedCommand is `choir node succeed`.
type succeedCommand struct {
	localnode.Flag
	cli.OutputFlag
	localnode.ClaimFlags
}

// Help returns the detailed text for --help.
func (succeedCommand) Help() string {
	return `A backup has no record of the privacy budget that was spent after it was made. Restored
rows therefore count as having spent their whole budget, and the node declines private jobs on them.
This command takes over the old node's actual spending, both on this node and on the coordinators,
which makes the remaining budget available again. If the node is stopped or the coordinators reject
the request, the node keeps retrying; choir node status shows the outcome.

A node that has lost its own ledger can also use --trust-log, and does not need to be revoked.

Example: choir node succeed --final-ledger n1.final`
}

// Run makes this node take over the privacy spending of the node that it replaces.
func (c *succeedCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if !c.Given() {
		return usererr.Usage("no record of the old node's privacy spending was given",
			"pass --final-ledger FILE, or --trust-log if the old machine is lost")
	}
	claim, err := c.Claim()
	if err != nil {
		return err
	}
	return c.WithBudget(ctx, t, func(b *node.Controller) error {
		spent, err := b.Succeed(ctx, claim)
		switch {
		case err != nil:
			return err
		case c.JSON():
			return cli.PrintJSON(t.Out, map[string]any{"spent": spent})
		case spent == nil || spent.Standing == nil:
			fmt.Fprintln(t.Out, "nothing to take over: no restored rows are waiting for a record of their "+
				"privacy spending")
		}
		view.PrintBudget(t.Out, spent, c.Reader())
		return nil
	})
}
