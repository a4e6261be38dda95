package privacycmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// erasuresCommand is `choir privacy erasures`.
type erasuresCommand struct {
	client.ListFlags
	All bool `help:"List finished erasures too."`
}

// Help is the text of --help.
func (erasuresCommand) Help() string {
	return `Lists the erasures that officers have ordered, with the nodes that have not signed "done", and
why. A node answers only after its owner's delay. -o json names all outstanding nodes. choir
privacy erase --again ORDER repeats an order for them.

Example: choir privacy erasures`
}

// erasureStatus is an order and who has not done it.
type erasureStatus struct {
	Order       uint64                  `json:"order"`
	Officer     string                  `json:"officer"`
	Time        time.Time               `json:"time"`
	Reason      string                  `json:"reason,omitempty"`
	Repeats     uint64                  `json:"repeats,omitempty"` // the customer's first order
	Nodes       []string                `json:"nodes"`             // that the order names
	Outstanding []oversight.Outstanding `json:"outstanding"`
	Unchecked   []string                `json:"unchecked,omitempty"` // as in oversight.Order
}

// Run lists erasures.
func (c *erasuresCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	reply, err := f.Orders().List(ctx, &choirv1.ListOrdersRequest{Action: audit.OrderErase})
	if err != nil {
		return client.Explain(err)
	}
	all, older := []erasureStatus{}, 0
	var listed []oversight.Order
	tab := cli.NewTable("ORDER", "TIME", "OFFICER", "REASON", "DONE", "OUTSTANDING")
	for _, status := range reply.Orders {
		record, _ := audit.Decode(status.Record)
		o, ok := record.(*audit.Order)
		if !ok {
			return errors.New("a coordinator lists a record that is no order; try another")
		}
		p := orderProgress(o, status)
		if !c.All && len(p.Outstanding) == 0 {
			older += min(len(p.Unchecked), 1)
			continue
		}
		e := erasureStatus{o.Number, o.By, time.UnixMilli(o.TimeMS).UTC(), o.Reason, o.Repeats,
			o.Nodes, p.Outstanding, p.Unchecked}
		all, listed = append(all, e), append(listed, p)
		done := fmt.Sprintf("%d of %d", int(status.Asked)-len(p.Outstanding), status.Asked)
		if len(p.Unchecked) > 0 {
			done += " (by the older rules: " + oversight.JoinFirst(p.Unchecked, view.MaxNamedNodes) + ")"
		}
		tab.Add(e.Order, e.Time.Format(time.RFC3339), e.Officer, e.Reason, done,
			oversight.JoinFirst(p.Outstanding, view.MaxNamedNodes))
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, all)
	}
	err = tab.Print(t.Out, "no erasure is open")
	printAdvice(t, listed...)
	if older > 0 {
		fmt.Fprintln(t.Err, oversight.DescribeLegacyErasures(older))
	}
	return err
}

// orderProgress returns the number and nodes of an order, and what a coordinator lists of its
// answers.
func orderProgress(o *audit.Order, status *choirv1.OrderStatus) oversight.Order {
	open := []oversight.Outstanding{}
	for _, n := range status.Outstanding {
		open = append(open,
			oversight.Outstanding{Node: n.Name, Outcome: n.Outcome, Revoked: n.Revoked, Gaps: n.Gaps})
	}
	return oversight.Order{Number: o.Number, Nodes: o.Nodes, Outstanding: open,
		Unchecked: oversight.Unchecked(o.Nodes, status.Checked, open)}
}

func printAdvice(t *cli.Terminal, orders ...oversight.Order) {
	for _, line := range oversight.Advice(orders...) {
		fmt.Fprintln(t.Err, line)
	}
}
