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
	all := []erasureStatus{}
	tab := cli.NewTable("ORDER", "TIME", "OFFICER", "REASON", "DONE", "OUTSTANDING")
	for _, status := range reply.Orders {
		record, _ := audit.Decode(status.Record)
		o, ok := record.(*audit.Order)
		if !ok {
			return errors.New("a coordinator lists a record that is no order; try another")
		}
		e := erasureStatus{o.Number, o.By, time.UnixMilli(o.TimeMS).UTC(), o.Reason, o.Repeats,
			o.Nodes, []oversight.Outstanding{}}
		var texts []string
		for _, n := range status.Outstanding {
			one := oversight.Outstanding{Node: n.Name, Outcome: n.Outcome, Revoked: n.Revoked}
			e.Outstanding, texts = append(e.Outstanding, one), append(texts, one.String())
		}
		if c.All || len(texts) > 0 {
			all = append(all, e)
			tab.Add(e.Order, e.Time.Format(time.RFC3339), e.Officer, e.Reason,
				fmt.Sprintf("%d of %d", int(status.Asked)-len(texts), status.Asked),
				oversight.Some(texts, view.MaxNamedNodes))
		}
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, all)
	}
	return tab.Print(t.Out, "no erasure is open")
}
