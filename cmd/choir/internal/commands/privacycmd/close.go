package privacycmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/privacy/audit"
)

// closeCommand is `choir privacy close`.
type closeCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Node   string `arg:"" help:"A node or device that was revoked, or has moved, left or expired." identifier:""`
	Reason string `required:"" help:"Why it cannot confirm, for the audit log. Do not name any person." placeholder:"TEXT"`
}

// Help returns the detailed text for --help.
func (closeCommand) Help() string {
	return `Stops waiting for a former member to confirm its erasure orders or finish its move. Lists
and reports then show it as unverified, never as done, because it may still hold the rows. If it
confirms later, that confirmation counts.

Example: choir privacy close north --reason disk-stolen --context olga`
}

// Run closes a node as unverified.
func (c *closeCommand) Run(ctx context.Context, t *cli.Terminal) error {
	o, err := client.OpenPolicy(ctx, t, c.ContextFlag, true)
	if err != nil {
		return err
	}
	order := &audit.Order{Action: audit.OrderClose, Nodes: []string{c.Node}, Reason: c.Reason}
	if err := o.SubmitOrder(ctx, order, nil); err != nil {
		return err
	}
	return c.PrintResult(t, t.Out, map[string]any{"order": order.Number, "unverified": order.Nodes},
		"order %d closes %s as unverified; its rows may remain", order.Number, c.Node)
}
