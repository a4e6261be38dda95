package privacycmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// erasuresCommand is `choir privacy erasures`.
type erasuresCommand struct {
	client.ListFlags
	All bool `help:"Also list completed and closed erasures."`
}

// Help returns the detailed text for --help.
func (erasuresCommand) Help() string {
	return `Lists the erasures that officers have ordered, with the nodes that have not signed "done"
and the reasons. A node confirms only after its owner's cancellation delay. -o json lists all
outstanding nodes. To repeat an order for those nodes, run choir privacy erase --again ORDER
--owner-file FILE.
The command also names unfinished moves, and nodes that were closed as unverified.

Example: choir privacy erasures`
}

// erasureStatus describes an erasure order and the nodes that have not completed it.
type erasureStatus struct {
	Order   uint64    `json:"order"`
	Officer string    `json:"officer"`
	Time    time.Time `json:"time"`
	Reason  string    `json:"reason,omitempty"`
	// Repeats is set if this order repeats an earlier one. It is the number of the original order.
	Repeats     uint64                  `json:"repeats,omitempty"`
	Nodes       []string                `json:"nodes"` // nodes named in the order
	Outstanding []oversight.Outstanding `json:"outstanding"`
	oversight.Coverage
	// Unchecked lists the nodes that confirmed the erasure under the weaker rules of an older
	// version. Those rules check only that every table has an owner column.
	Unchecked []string `json:"unchecked,omitempty"`
	// Skipped names, by node, the tables that their owner declared to describe no customers.
	Skipped map[string]string `json:"skipped_tables,omitempty"`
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
	var listed, every []oversight.Order
	tab := cli.NewTable("ORDER", "TIME", "OFFICER", "REASON", "DONE", "OUTSTANDING")
	for _, status := range reply.Orders {
		record, _ := audit.Decode(status.Record)
		o, ok := record.(*audit.Order)
		if !ok {
			return errors.New("the coordinator returned a record that is not an order; try another " +
				"coordinator")
		}
		p := orderProgress(o, status)
		every = append(every, p)
		if !c.All && len(p.Outstanding) == 0 {
			older += min(len(p.Unchecked), 1)
			continue
		}
		e := erasureStatus{o.Number, o.By, time.UnixMilli(o.TimeMS).UTC(), o.Reason, o.Repeats,
			o.Nodes, p.Outstanding, p.Coverage, p.Unchecked, p.Skipped}
		all, listed = append(all, e), append(listed, p)
		done := fmt.Sprintf("%d of %d%s", int(status.Asked)-len(status.Outstanding), status.Asked,
			describeCoverage(p.Coverage))
		if len(p.Unchecked) > 0 {
			done += " (by the older rules: " + oversight.JoinFirst(p.Unchecked, view.MaxNamedNodes) + ")"
		}
		tab.Add(e.Order, e.Time.Format(time.RFC3339), e.Officer, e.Reason, done,
			oversight.JoinFirst(p.Outstanding, view.MaxNamedNodes))
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, all)
	}
	err = tab.Print(t.Out, "no open erasure orders")
	reader := f.Reader
	printAdvice(t, reader, listed...)
	if older > 0 {
		fmt.Fprintln(t.Err, oversight.DescribeLegacyErasures(older).In(reader))
	}
	printCaveats(t, reader, reply.Moves, every...)
	if len(every) > 0 {
		fmt.Fprintln(t.Err, oversight.LimitsNote)
	}
	return err
}

func describeCoverage(c oversight.Coverage) (text string) {
	if c.Device != "" {
		text = " (whole device)"
	} else if len(c.OnlyID) > 0 {
		text = " (devices: only that id)"
	}
	if len(c.Unverified) > 0 {
		text += " (unverified: " + oversight.JoinFirst(c.Unverified, view.MaxNamedNodes) + ")"
	}
	return text
}

func printCaveats(
	t *cli.Terminal, reader advice.Context, moved []*choirv1.MovedNode, orders ...oversight.Order,
) {
	var moves audit.Moves
	for _, m := range moved {
		moves = append(moves, audit.Move{Node: m.Name, Successor: m.Successor, Outcome: m.Outcome})
	}
	for _, line := range oversight.Caveats(moves, orders...) {
		fmt.Fprintln(t.Err, line.In(reader))
	}
}

// orderProgress combines an order's number and nodes with the confirmations that a coordinator
// reports for it.
func orderProgress(o *audit.Order, status *choirv1.OrderStatus) oversight.Order {
	open := []oversight.Outstanding{}
	for _, n := range status.Outstanding {
		open = append(open,
			oversight.Outstanding{Node: n.Name, Outcome: n.Outcome, Revoked: n.Revoked, Gaps: n.Gaps,
				FollowUp: oversight.FollowUp{RepeatedAs: n.RepeatedAs, RepeatOutcome: n.RepeatOutcome,
					MovedIn: n.MovedIn}})
	}
	return oversight.Order{Number: o.Number, Nodes: o.Nodes, Outstanding: open,
		Skipped:   status.Skipped,
		Unchecked: oversight.Unchecked(o.Nodes, status.Checked, open)}.WithCoverage(o)
}

func printAdvice(t *cli.Terminal, reader advice.Context, orders ...oversight.Order) {
	for _, o := range orders {
		if text := o.DescribeSkipped(); text != "" {
			fmt.Fprintln(t.Err, text)
		}
	}
	for _, line := range oversight.Advice(orders...) {
		fmt.Fprintln(t.Err, line.In(reader))
	}
}
