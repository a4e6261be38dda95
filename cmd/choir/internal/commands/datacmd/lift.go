package datacmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/node/store"
)

// liftCommand is `choir data lift`.
type liftCommand struct {
	ownerFlags
	Earlier bool `help:"Let earlier rows in too, to undo an erasure by importing them again."`
}

// Help is the text of --help.
func (liftCommand) Help() string {
	return `After an erasure the node cannot tell whether a row without a time is old or new, and keeps it out.
Use this command when the customer has come back, and old exports without times are gone. Rows with
an earlier time stay out, unless you add --earlier.

Example: choir data lift --owner u247`
}

// Run lifts a tombstone.
func (c *liftCommand) Run(ctx context.Context, t *cli.Terminal) error {
	var tombstone *store.Tombstone
	name, err := c.WithEraser(ctx, t, "lifting", func(h localnode.Eraser) (err error) {
		tombstone, err = h.LiftTombstone(ctx, c.Owner, c.Earlier)
		return err
	})
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"node": name, "tombstone": tombstone})
	}
	_, err = fmt.Fprintf(t.Out, "node %s: %s\n", name, tombstoneText(tombstone))
	return err
}
