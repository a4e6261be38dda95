package privacycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/internal/protocol"
	"choir.example/internal/rpc/ownerid"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// eraseCommand is `choir privacy erase`.
type eraseCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Owner     string        `xor:"id" required:"" help:"The customer's id. Your shell's history keeps it; --owner-file avoids that." placeholder:"ID"`
	OwnerFile string        `xor:"id" required:"" help:"File with the id; - reads standard input." placeholder:"FILE"`
	Nodes     []string      `help:"The nodes on which this id means this customer." placeholder:"NAME" identifier:""`
	AllNodes  bool          `help:"All nodes that are members now, if the id means the same customer on each."`
	Again     uint64        `help:"Repeat this order, for the same customer, on the members that have not done it. Their answers close it." placeholder:"ORDER"`
	Reason    string        `help:"A note for the audit log, such as a ticket's number. Name no person." placeholder:"TEXT"`
	Wait      time.Duration `help:"Wait this long for the nodes' signed answers, and list them." placeholder:"DURATION"`
	DryRun    bool          `help:"Say which nodes it would name and what it could reveal, and order nothing."`
}

// Help is the text of --help.
func (eraseCommand) Help() string {
	return `Signs an order to erase a customer; only an officer can. Each named node hides the rows at once. It
destroys them after a delay in which its owner can cancel, 72 hours unless the owner chose another.
Then it signs "done", whether or not it held anything, or "partial" if rows may be out of its reach.
--wait lists the answers, and exits 1 if one is not "done". choir privacy erasures lists them later.

The audit log never holds the id. But it has each node's weight in plain jobs without
differential privacy, and that can show which node had the customer. The command says so first.

--again repeats an order, such as for a node that has succeeded a named one. Give the id again: the
coordinators no longer have it, and nothing can check that it is the same.

Erasure changes no shared model; choir model recall and retraining do. See docs/how-to/retention.md.

Example: choir privacy erase --owner-file id.txt --nodes n1,n2 --reason ticket-88 --context olga`
}

// Run orders an erasure.
func (c *eraseCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Again > 0 && c.AllNodes {
		return usererr.Usage("--again is for the nodes that have not done that order",
			"leave out --all-nodes")
	}
	if c.Again == 0 && c.AllNodes == (len(c.Nodes) > 0) {
		return usererr.Usage("want either --nodes or --all-nodes",
			"the same id may be another customer in another shop, so name the nodes that you mean")
	}
	secret, err := c.packOwnerID()
	if err != nil {
		return err
	}
	o, err := client.OpenPolicy(ctx, t, c.ContextFlag, true)
	if err != nil {
		return err
	}
	order := &audit.Order{Action: audit.OrderErase, Reason: c.Reason, Secret: blob.ID(secret)}
	if c.Again > 0 {
		if order.Repeats, err = c.repeatedOrder(ctx, o.Federation); err != nil {
			return err
		}
	}
	if order.Nodes, err = c.targetNodes(ctx, o.Federation); err != nil {
		return err
	}
	if err := warnAboutExactWeights(ctx, t, o.Federation); err != nil {
		return err
	}
	if c.DryRun {
		return c.PrintResult(t, t.Out, map[string]any{"nodes": order.Nodes, "dry_run": true},
			"an order would tell %s to erase this customer: %s\nnothing was ordered",
			format.Count(len(order.Nodes), "node"), oversight.JoinFirst(order.Nodes, view.MaxNamedNodes))
	}
	if err := o.SubmitOrder(ctx, order, secret); err != nil {
		return err
	}
	fmt.Fprintln(t.Err, "erasure changes no shared model; choir model recall and retraining do")
	if c.Wait > 0 {
		return c.awaitConfirmations(ctx, t, o.Federation, order)
	}
	return c.PrintResult(t, t.Out, map[string]any{"order": order.Number, "nodes": order.Nodes},
		"order %d tells %s to erase this customer: %s\nnote its number, because the log does not "+
			"have the id; choir privacy erasures lists who is outstanding", order.Number,
		format.Count(len(order.Nodes), "node"), oversight.JoinFirst(order.Nodes, view.MaxNamedNodes))
}

// warnAboutExactWeights says what an erasure can reveal. It asks no question, because scripts give
// orders.
func warnAboutExactWeights(ctx context.Context, t *cli.Terminal, f *client.Federation) error {
	plain, err := jobsWithExactWeights(ctx, f)
	if err != nil {
		return client.Explain(err)
	}
	if len(plain) > 0 {
		fmt.Fprintf(t.Err, "warning: the audit log has each node's weight in %s without differential "+
			"privacy: %s\nafter this order, the next such round can show every reader of the log which "+
			"node had the customer, and how many rows\n", format.Count(len(plain), "job"),
			oversight.JoinFirst(plain, view.MaxNamedNodes))
	}
	fmt.Fprintln(t.Err, "without differential privacy, also in deleted jobs, sums and weights from "+
		"before and after reveal the erased rows")
	return nil
}

// jobsWithExactWeights returns the jobs that have logged exact numbers of rows, or may do so again.
// A masked job's weights are coarse, except those of older nodes.
func jobsWithExactWeights(ctx context.Context, f *client.Federation) (names []string, _ error) {
	jobs, err := f.Jobs(ctx)
	if err != nil {
		return nil, err
	}
	s, err := f.NodesBelowProtocol(ctx, protocol.WeightShares.Version())
	if err != nil {
		return nil, err
	}
	coarse := protocol.WeightShares.In(s.Protocol) && s.OlderCount == 0
	for _, j := range jobs {
		if j.Epsilon != 0 || j.Round == 0 && j.Release == 0 {
			continue
		}
		last, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: j.Name, Last: 1})
		if err != nil || len(last.Rounds) > 0 && (!coarse || last.Rounds[0].Masking == nil) {
			names = append(names, j.Name) // in doubt, it warns
		}
	}
	return names, nil
}

// packOwnerID returns the id as it travels to the nodes.
func (c *eraseCommand) packOwnerID() ([]byte, error) {
	id, in := c.Owner, os.Stdin
	if c.OwnerFile != "" {
		var err error
		if c.OwnerFile != "-" {
			if in, err = os.Open(c.OwnerFile); err != nil {
				return nil, usererr.FileError("the customer's id", err)
			}
			defer in.Close()
		}
		b, err := io.ReadAll(io.LimitReader(in, 4096))
		if err != nil {
			return nil, usererr.FileError("the customer's id", err)
		}
		id = strings.TrimPrefix(string(b), "\ufeff")
	}
	secret, err := ownerid.Pack(id)
	if err != nil {
		return nil, usererr.Usage(err.Error(), "give one order for each customer")
	}
	if strings.Contains(strings.ToLower(c.Reason), strings.ToLower(strings.TrimSpace(id))) {
		return nil, usererr.Usage("--reason contains the customer's id, and the audit log keeps it for ever",
			"write another reason, or none")
	}
	return secret, nil
}

// repeatedOrder returns the number of the first order for the customer of --again. Without --nodes
// it chooses the members that are outstanding.
func (c *eraseCommand) repeatedOrder(ctx context.Context, f *client.Federation) (uint64, error) {
	reply, err := f.Orders().List(ctx, &choirv1.ListOrdersRequest{Action: audit.OrderErase})
	if err != nil {
		return 0, client.Explain(err)
	}
	const hint = "choir privacy erasures lists the open ones"
	for _, status := range reply.Orders {
		record, _ := audit.Decode(status.Record)
		o, ok := record.(*audit.Order)
		if !ok || o.Number != c.Again {
			continue
		}
		named := len(c.Nodes) > 0
		for _, n := range status.Outstanding {
			if !named && !n.Revoked {
				c.Nodes = append(c.Nodes, n.Name)
			}
		}
		if len(c.Nodes) == 0 {
			return 0, usererr.WithHint(fmt.Errorf("no member is outstanding for order %d", c.Again), hint)
		}
		return cmp.Or(o.Repeats, o.Number), nil
	}
	return 0, usererr.WithHint(fmt.Errorf("no erasure has the number %d", c.Again), hint)
}

// targetNodes returns the names for the order, sorted. All of them are members.
func (c *eraseCommand) targetNodes(ctx context.Context, f *client.Federation) ([]string, error) {
	all, err := f.Nodes(ctx)
	if err != nil {
		return nil, client.Explain(err)
	}
	var members []string
	for _, n := range all {
		if !n.Revoked {
			members = append(members, n.Name)
		}
	}
	for _, name := range c.Nodes {
		if !slices.Contains(members, name) {
			return nil, usererr.WithHint(fmt.Errorf("node %.64q is not a member", name),
				"choir cluster nodes lists them; the owner of a former node can use choir data erase")
		}
	}
	if len(members) == 0 {
		return nil, errors.New("the federation has no nodes")
	}
	if !c.AllNodes {
		members = c.Nodes
	}
	return slices.Compact(slices.Sorted(slices.Values(members))), nil
}
