package datacmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/node"
	"choir.example/node/store"
)

// liftCommand implements `choir data lift`.
type liftCommand struct {
	ownerFlags
	Earlier bool `help:"Also allow rows from before the erasure, so that you can undo it by importing them again."`
}

// Help returns the detailed text for --help.
func (liftCommand) Help() string {
	return `After an erasure, the node rejects the customer's rows that have no timestamp, because it cannot
determine whether they are old or new. Use this command to allow them again when the customer has
returned and the old exports without timestamps are gone. Rows dated before the erasure stay blocked
unless you add --earlier. The node does not record which sessions were the customer's, so each of
them stays blocked until you lift it with --session.

Example: choir data lift --owner u247`
}

// Run lifts the tombstone of an erased customer, so that the customer's blocked rows can be
// imported again.
func (c *liftCommand) Run(ctx context.Context, t *cli.Terminal) error {
	var tombstone *store.Tombstone
	name, err := c.WithNode(ctx, t, "lifting the tombstone", func(h *node.Controller) (err error) {
		tombstone, err = h.LiftTombstone(ctx, c.id(), c.Earlier)
		return err
	})
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"node": name, "tombstone": tombstone})
	}
	rows := "rows without a timestamp"
	if c.Earlier {
		rows = "rows"
	}
	_, err = fmt.Fprintf(t.Out, "node %s lifted the block on this %s's %s\n%s\n", name,
		c.noun(), rows, tombstoneText(tombstone, c.noun()))
	return err
}
