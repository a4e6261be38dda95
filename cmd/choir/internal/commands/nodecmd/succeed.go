package nodecmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/usererr"
)

// succeedCommand is `choir node succeed`.
type succeedCommand struct {
	localnode.Flag
	cli.OutputFlag
	localnode.ClaimFlags
}

// Help is the text of --help.
func (succeedCommand) Help() string {
	return `A backup does not know what was spent after it was made, so restored rows count as spent, and
private jobs are declined for them. This command takes over the old node's spending, here and on
the coordinators, and so frees what is left of the budget. If the node is stopped or the
coordinators refuse, the node keeps asking them; choir node status shows the outcome.

A node that has lost its own ledger uses --trust-log, too, and need not be revoked.

Example: choir node succeed --final-ledger n1.final`
}

// Run makes the claim.
func (c *succeedCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if !c.Given() {
		return usererr.Usage("nothing says what the old node has spent",
			"give --final-ledger FILE, or --trust-log if the old machine is lost")
	}
	claim, err := c.Claim()
	if err != nil {
		return err
	}
	return c.WithBudget(ctx, t, func(b localnode.Budget) error {
		spent, err := b.Succeed(ctx, claim)
		switch {
		case err != nil:
			return err
		case c.JSON():
			return cli.PrintJSON(t.Out, map[string]any{"spent": spent})
		case spent == nil || spent.Standing == nil:
			fmt.Fprintln(t.Out, "no rows count as spent because of a restore")
		}
		view.PrintBudget(t.Out, spent)
		return nil
	})
}
