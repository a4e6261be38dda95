package privacycmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/format"
	"choir.example/internal/pause"
	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// await waits until all members have answered an erasure, or --wait is over, and lists the answers.
// It keeps waiting while coordinators are down, since nodes may take days.
func (c *eraseCommand) await(
	ctx context.Context, t *cli.Terminal, f *client.Federation, o *audit.Order,
) error {
	fmt.Fprintf(t.Err, "order %d is given; note its number, because the log does not have the id\n"+
		"waiting for the nodes; Ctrl-C ends only the wait\n", o.Number)
	silent := func(n oversight.Outstanding) bool { return n.Outcome == "" && !n.Revoked }
	end := time.Now().Add(c.Wait)
	for step := 250 * time.Millisecond; ; step = min(2*step, time.Minute) {
		open, err := outstandingOf(ctx, f, o)
		waits := err != nil || slices.ContainsFunc(open, silent)
		if left := time.Until(end); waits && left > 0 && pause.For(ctx, min(step, left)) == nil {
			continue
		}
		if err != nil {
			return cli.WithHint(fmt.Errorf("order %d is given, but: %w", o.Number, err),
				"choir privacy erasures lists the answers")
		}
		return c.tellAnswers(t, o, open)
	}
}

// outstandingOf returns the nodes that have not signed an order as done.
func outstandingOf(
	ctx context.Context, f *client.Federation, o *audit.Order,
) ([]oversight.Outstanding, error) {
	reply, err := f.Orders().List(ctx, &choirv1.ListOrdersRequest{Action: o.Action})
	if err != nil {
		return nil, client.Explain(err)
	}
	record := audit.Encode(o)
	i := slices.IndexFunc(reply.Orders,
		func(s *choirv1.OrderStatus) bool { return bytes.Equal(s.Record, record) })
	if i < 0 {
		return nil, errors.New("the coordinator does not list it")
	}
	open := []oversight.Outstanding{}
	for _, n := range reply.Orders[i].Outstanding {
		open = append(open, oversight.Outstanding{Node: n.Name, Outcome: n.Outcome, Revoked: n.Revoked})
	}
	return open, nil
}

func (c *eraseCommand) tellAnswers(
	t *cli.Terminal, o *audit.Order, open []oversight.Outstanding,
) error {
	done, texts := slices.Clone(o.Nodes), []string{}
	for _, n := range open {
		done = slices.DeleteFunc(done, func(name string) bool { return name == n.Node })
		texts = append(texts, n.String())
	}
	return c.Tell(t, t.Out,
		map[string]any{"order": o.Number, "nodes": o.Nodes, "done": done, "outstanding": open},
		"order %d: %d of %s signed \"done\": %s\noutstanding: %s", o.Number, len(done),
		format.Count(len(o.Nodes), "node"), cmp.Or(oversight.Some(done, view.MaxNamedNodes), "none"),
		cmp.Or(oversight.Some(texts, view.MaxNamedNodes), "none"))
}
