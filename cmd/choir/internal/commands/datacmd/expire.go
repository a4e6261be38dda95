package datacmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/view"
	"choir.example/node"
	"choir.example/node/store"
)

// expireCommand implements `choir data expire`.
type expireCommand struct {
	localnode.Flag
	cli.OutputFlag
	Yes bool `help:"Confirm that the keep setting and the clock are correct, and destroy all expired rows now."`
}

// Help returns the detailed text for --help.
func (expireCommand) Help() string {
	return `If the node's configuration sets keep, the running node destroys expired rows automatically. If the
clock has jumped, or if most of a table would be destroyed, the node only hides the rows and waits
for confirmation. This command shows those rows. Check the times that it prints, and then add --yes.
In an event log, guests' events also expire after keep_guests, which is 90d by default.
See docs/how-to/retention.md.

Example: choir data expire --yes`
}

// ChooseNode defaults to the first shop only without --yes.
func (c *expireCommand) ChooseNode(t *cli.Terminal) error {
	if c.Yes {
		return c.Flag.ChooseNode(t)
	}
	return c.ChooseFirst(t)
}

// Run shows or destroys expired rows.
func (c *expireCommand) Run(ctx context.Context, t *cli.Terminal) error {
	var all []store.Expiry
	const activity = "looking for expired rows"
	name, err := c.WithNode(ctx, t, activity, func(h *node.Controller) (err error) {
		all, err = h.Expire(ctx, c.Yes)
		return err
	})
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"node": name, "tables": all})
	}
	tab := cli.NewTable("TABLE", "EXPIRED BEFORE", "KEPT", "HIDDEN", "DESTROYED")
	for _, e := range all {
		tab.Add(e.Table, view.ExpiredBefore(e), e.Rows, e.Hidden, e.Destroyed)
	}
	err = tab.Print(t.Out, "no table on node "+name+
		" has a retention period; set keep in the node's configuration to add one")
	view.PrintGuestRetention(t.Out, all)
	view.PrintHiddenRows(t.Out, all)
	return err
}
