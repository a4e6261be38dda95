package privacycmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/protocol/device"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
)

// eraseDevice orders one device to destroy all its rows.
func (c *eraseCommand) eraseDevice(ctx context.Context, t *cli.Terminal) error {
	if len(c.Nodes) > 0 || c.AllNodes || c.Again > 0 {
		return usererr.Usage("--device cannot be used with --nodes, --all-nodes or --again",
			"issue a separate order for each device")
	}
	if !device.IsName(c.Device) {
		return usererr.Usage(fmt.Sprintf("%.80q is not the name of one device", c.Device),
			"the app's status has the name; for a shop, use --owner and --nodes")
	}
	o, err := client.OpenPolicy(ctx, t, c.ContextFlag, true)
	if err != nil {
		return err
	}
	order := &audit.Order{Action: audit.OrderEraseDevice, Reason: c.Reason, Nodes: []string{c.Device}}
	if c.DryRun {
		return c.PrintResult(t, t.Out, map[string]any{"nodes": order.Nodes, "dry_run": true},
			"this would order %s to destroy all its rows\nno order was issued", c.Device)
	}
	if err := o.SubmitOrder(ctx, order, nil); err != nil {
		return err
	}
	fmt.Fprintln(t.Err, erasureLimits)
	if c.Wait > 0 {
		return c.awaitConfirmations(ctx, t, o.Federation, order)
	}
	return c.PrintResult(t, t.Out, map[string]any{"order": order.Number, "nodes": order.Nodes},
		"order %d instructs %s to destroy all its rows when it next connects\nan app with an older "+
			"version of choir stays outstanding until it is updated; see choir privacy erasures",
		order.Number, c.Device)
}
