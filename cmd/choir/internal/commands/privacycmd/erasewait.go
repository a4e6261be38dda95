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
	"choir.example/internal/platform/pause"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// awaitConfirmations waits until all members have responded to an erasure order or --wait has
// passed, and then lists the responses. Nodes may take days, so it keeps waiting even while the
// coordinators are down.
func (c *eraseCommand) awaitConfirmations(
	ctx context.Context, t *cli.Terminal, f *client.Federation, o *audit.Order,
) error {
	fmt.Fprintf(t.Err, "order %d was issued; note the order number, because the audit log does not "+
		"contain the id\nwaiting for the nodes; Ctrl-C stops waiting but does not cancel the order\n",
		o.Number)
	silent := func(n oversight.Outstanding) bool { return n.Outcome == "" && !n.Revoked }
	end := time.Now().Add(c.Wait)
	for step := 250 * time.Millisecond; ; step = min(2*step, time.Minute) {
		answers, err := fetchConfirmations(ctx, f, o)
		waits := err != nil || slices.ContainsFunc(answers.Outstanding, silent)
		if left := time.Until(end); waits && left > 0 && pause.For(ctx, min(step, left)) == nil {
			continue
		}
		if err != nil {
			return usererr.WithHint(fmt.Errorf("order %d was issued, but its status is unavailable: %w",
				o.Number, err),
				"run choir privacy erasures to list the confirmations")
		}
		return c.checkConfirmations(t, f.Reader, answers)
	}
}

// fetchConfirmations returns the progress of an order.
func fetchConfirmations(
	ctx context.Context, f *client.Federation, o *audit.Order,
) (oversight.Order, error) {
	reply, err := f.Orders().List(ctx, &choirv1.ListOrdersRequest{Action: o.Action})
	if err != nil {
		return oversight.Order{}, client.Explain(err)
	}
	record := audit.Encode(o)
	i := slices.IndexFunc(reply.Orders,
		func(s *choirv1.OrderStatus) bool { return bytes.Equal(s.Record, record) })
	if i < 0 {
		return oversight.Order{}, errors.New("the coordinator does not list the order")
	}
	return orderProgress(o, reply.Orders[i]), nil
}

// checkConfirmations prints the nodes' responses to an erasure order, and returns an error if any
// response is not "done". A missing response is not an error, because a node waits for a while
// before it erases, to let its owner cancel the order.
func (c *eraseCommand) checkConfirmations(
	t *cli.Terminal, reader advice.Context, o oversight.Order,
) error {
	done := slices.DeleteFunc(slices.Clone(o.Nodes),
		func(name string) bool { return slices.Contains(o.Unverified, name) })
	failed := len(o.Unverified)
	for _, n := range o.Outstanding {
		done = slices.DeleteFunc(done, func(name string) bool { return name == n.Node })
		if n.Outcome != "" {
			failed++
		}
	}
	object := map[string]any{"order": o.Number, "nodes": o.Nodes, "done": done,
		"outstanding": o.Outstanding}
	if len(o.Unverified) > 0 {
		object["unverified"] = o.Unverified
	}
	if len(o.OnlyID) > 0 {
		object["only_id_searched"] = o.OnlyID
	}
	if len(o.Skipped) > 0 {
		object["skipped_tables"] = o.Skipped
	}
	older := ""
	if len(o.Unchecked) > 0 {
		object["unchecked"] = o.Unchecked
		older = "\ndone by the older rules (which check only that every table has an owner " +
			"column): " + oversight.JoinFirst(o.Unchecked, view.MaxNamedNodes)
	}
	err := c.PrintResult(t, t.Out, object, "order %d: %d of %s signed \"done\": %s\noutstanding: %s%s",
		o.Number, len(done), format.Count(len(o.Nodes), "node"),
		cmp.Or(oversight.JoinFirst(done, view.MaxNamedNodes), "none"),
		cmp.Or(oversight.JoinFirst(o.Outstanding, view.MaxNamedNodes), "none"), older)
	printAdvice(t, reader, o)
	printCaveats(t, reader, nil, o)
	if err != nil || failed == 0 {
		return err
	}
	return fmt.Errorf("the customer's rows may remain on %s", format.Count(failed, "node"))
}
