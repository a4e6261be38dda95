package nodecmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/node"
)

// erasuresCommand is `choir node erasures`.
type erasuresCommand struct {
	localnode.Flag
	cli.OutputFlag
	Cancel    []uint64 `xor:"cancel" help:"Refuse the orders with these numbers." placeholder:"ORDER"`
	CancelAll bool     `xor:"cancel" help:"Refuse all orders that wait."`
}

// Help is the text of --help.
func (erasuresCommand) Help() string {
	return `Lists the erasures that officers have ordered on this node, with the customers' ids. Their rows are
hidden, and are destroyed when the node has run for the time left. If you cancel an order, the rows
come back into use, and the audit log records that you refused it. The command works whether the
node runs or not.

Example: choir node erasures --cancel 7`
}

// Run lists pending erasures, after it has cancelled some.
func (c *erasuresCommand) Run(ctx context.Context, t *cli.Terminal) error {
	var pending []node.Erasure
	cancel := append([]uint64{}, c.Cancel...)
	name, err := c.WithEraser(ctx, t, "reading the orders", func(h localnode.Eraser) (err error) {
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
		fmt.Fprintf(t.Out, "order %d is cancelled; the officer will see that you refused it\n", number)
	}
	tab := cli.NewTable("ORDER", "TIME", "OFFICER", "REASON", "CUSTOMER", "ROWS ARE DESTROYED")
	for _, e := range pending {
		tab.Add(e.Order, e.Time.Format(time.RFC3339), e.Officer, e.Reason, e.Owner, destructionTime(e))
	}
	return tab.Print(t.Out, "no ordered erasure waits on this node")
}

func destructionTime(e node.Erasure) string {
	text := fmt.Sprintf("after %v of running", time.Duration(e.SecondsLeft)*time.Second)
	switch {
	case e.Failure != "":
		return "when this is mended: " + e.Failure
	case e.OverLimit:
		return text + ", because of the daily limit"
	}
	return text
}

// printErasures is the line of `choir node status` about pending erasures.
func printErasures(w io.Writer, pending []node.Erasure) {
	var texts []string
	for _, e := range pending {
		texts = append(texts, fmt.Sprintf("order %d %s", e.Order, destructionTime(e)))
	}
	if len(texts) > 0 {
		fmt.Fprintf(w, "hides rows for %s, and will destroy them: %s; choir node erasures shows or "+
			"cancels them\n", format.Count(len(texts), "ordered erasure"),
			oversight.JoinFirst(texts, view.MaxNamedNodes))
	}
}
