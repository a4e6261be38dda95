package nodecmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/node"
)

// erasuresCommand is `choir node erasures`.
type erasuresCommand struct {
	localnode.Flag
	cli.OutputFlag
	Cancel    []uint64 `xor:"cancel" help:"Cancel the erasure orders with these numbers." placeholder:"ORDER"`
	CancelAll bool     `xor:"cancel" help:"Cancel all pending erasure orders."`

	ConfirmRestore bool `xor:"cancel" help:"After choir data restore: confirm that you have repeated your own erasures and schema changes since the backup."`
}

// Help returns the detailed text for --help.
func (erasuresCommand) Help() string {
	return `Lists the erasures that officers have ordered on this node, with the customers' ids. The
affected rows are hidden, and are destroyed once the node has run for the remaining time shown. If
you cancel an order, the rows are used again, and the audit log records that you refused the order.
The command works whether or not the node is running.

Example: choir node erasures --cancel 7`
}

// ChooseNode defaults to the first shop only for listing.
func (c *erasuresCommand) ChooseNode(t *cli.Terminal) error {
	if len(c.Cancel) > 0 || c.CancelAll || c.ConfirmRestore {
		return c.Flag.ChooseNode(t)
	}
	return c.ChooseFirst(t)
}

// Run cancels the selected erasure orders, then lists those that are still pending.
func (c *erasuresCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.ConfirmRestore {
		return c.confirmRestore(ctx, t)
	}
	var pending []node.Erasure
	cancel := append([]uint64{}, c.Cancel...)
	name, err := c.WithNode(ctx, t, "reading erasure orders", func(h *node.Controller) (err error) {
		if pending, err = h.Erasures(ctx); err != nil {
			return err
		}
		for _, e := range pending {
			if c.CancelAll && !e.Begun {
				cancel = append(cancel, e.Order)
			}
		}
		if len(cancel) > 0 {
			pending, err = h.CancelErasures(ctx, cancel)
		}
		return err
	})
	if err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"node": name, "cancelled": cancel, "pending": pending})
	}
	for _, number := range cancel {
		fmt.Fprintf(t.Out, "cancelled order %d; the officer will see that you refused it\n", number)
	}
	tab := cli.NewTable("ORDER", "TIME", "OFFICER", "REASON", "CUSTOMER", "ROWS ARE DESTROYED")
	for _, e := range pending {
		tab.Add(e.Order, e.Time.Format(time.RFC3339), e.Officer, e.Reason, e.Owner, destructionTime(e))
	}
	return tab.Print(t.Out, "no erasure orders are pending on this node")
}

func (c *erasuresCommand) confirmRestore(ctx context.Context, t *cli.Terminal) error {
	report, err := c.ReviewRestore(ctx, t, true)
	switch {
	case err != nil:
		return err
	case c.JSON():
		return cli.PrintJSON(t.Out, map[string]any{"restore": report})
	case report == nil:
		fmt.Fprintln(t.Out, "no restore is waiting for a confirmation")
	case report.Steps() == nil:
		fmt.Fprintln(t.Out, "confirmed; the restore is settled")
	default:
		fmt.Fprintln(t.Out, "confirmed; the alert stays until the remaining steps are done")
		view.PrintRestoreSteps(t.Err, report)
	}
	return nil
}

func destructionTime(e node.Erasure) string {
	text := fmt.Sprintf("after %v of node uptime", time.Duration(e.SecondsLeft)*time.Second)
	switch {
	case e.Failure != "":
		return "once this error is fixed: " + e.Failure
	case e.OverLimit:
		return text + ", because of the daily limit on erasures"
	}
	return text
}

// printErasures prints the line about pending erasures in `choir node status`.
func printErasures(w io.Writer, pending []node.Erasure, reader advice.Context) {
	var texts []string
	for _, e := range pending {
		texts = append(texts, fmt.Sprintf("order %d %s", e.Order, destructionTime(e)))
	}
	if len(texts) > 0 {
		fmt.Fprintf(w, "rows are hidden for %s and will be destroyed: %s; run %s to "+
			"list or cancel the orders\n", format.Count(len(texts), "erasure order"),
			oversight.JoinFirst(texts, view.MaxNamedNodes), advice.Choir("node erasures").In(reader))
	}
}
