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
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/internal/protocol/device"
	"choir.example/internal/rpc/ownerid"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// eraseCommand is `choir privacy erase`.
type eraseCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Owner       string        `xor:"id" required:"" help:"The customer's id. It ends up in your shell history; use --owner-file to avoid that." placeholder:"ID" group:"What to erase:"`
	OwnerFile   string        `xor:"id" required:"" help:"File that contains the customer's id; - reads standard input." placeholder:"FILE" group:"What to erase:"`
	Session     string        `xor:"id" required:"" help:"A guest's session id." placeholder:"ID" group:"What to erase:"`
	SessionFile string        `xor:"id" required:"" help:"File that contains a guest's session id; - reads standard input." placeholder:"FILE" group:"What to erase:"`
	Device      string        `xor:"id" required:"" help:"Destroy all rows of this device, whatever their customer id." placeholder:"NAME" group:"What to erase:"`
	Nodes       []string      `help:"The nodes on which this id identifies the customer." placeholder:"NAME" identifier:""`
	AllNodes    bool          `help:"Send the order to all current nodes except devices. Use this only if the id identifies the same customer on each."`
	Again       uint64        `help:"Number of an earlier order to repeat for the same customer. The new order goes to the nodes that have not completed the earlier one, and their confirmations close both orders." placeholder:"ORDER"`
	Reason      string        `help:"A note for the audit log, such as a ticket number. Do not name any person." placeholder:"TEXT"`
	Wait        time.Duration `help:"Wait this long for the nodes' signed confirmations, and list them." placeholder:"DURATION"`
	DryRun      bool          `help:"Show which nodes would get the order and what it could reveal, without issuing it."`
}

// Help returns the detailed text for --help.
func (eraseCommand) Help() string {
	return `Signs an order to erase a customer's rows. Only an officer can do this. Each named node
hides the rows immediately, and destroys them after a delay during which the node owner can cancel
the order (72 hours, unless the owner has changed it). The node then signs "done", whether or not it
held any rows, or "partial" if there may be rows that it cannot find. --wait lists the
confirmations, and exits with code 1 if any is not "done". You can also list them later with choir
privacy erasures.

The audit log never contains the id. However, it records each node's weight in unmasked jobs without
differential privacy, which can reveal which node had the customer. The command warns about this
first.

An order for a customer also covers the guest events in the customer's sessions. To erase a guest,
pass the session id with --session or --session-file.

--device makes one device destroy all its rows without a delay, and reject earlier rows from then
on. A device in --nodes searches only for the given id, which its app may not use.

--again repeats an order, for example for the successor of a named node. You must pass the id again:
the coordinators no longer have it, and choir cannot check that it is the same id.

Erasure does not change any federated model; for that, use choir model recall and retrain. See
docs/how-to/erasure-orders.md.

Example: choir privacy erase --owner-file id.txt --nodes n1,n2 --reason ticket-88 --context olga`
}

const erasureLimits = "erasure does not change any federated model; for that, use choir model " +
	"recall and retrain\n" + oversight.LimitsNote

// Run orders an erasure.
func (c *eraseCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Device != "" {
		return c.eraseDevice(ctx, t)
	}
	if c.Again > 0 && c.AllNodes {
		return usererr.Usage("--again cannot be used with --all-nodes: a repeated order applies only "+
			"to the nodes that have not completed the original order",
			"omit --all-nodes")
	}
	if c.Again == 0 && c.AllNodes == (len(c.Nodes) > 0) {
		return usererr.Usage("specify either --nodes or --all-nodes",
			"the same id may identify a different customer in another shop, so list the nodes that you mean")
	}
	secret, err := c.packOwnerID(t)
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
	if slices.ContainsFunc(order.Nodes, device.IsName) {
		fmt.Fprintln(t.Err, "warning: a device searches only for this id, and confirms even if its app "+
			"uses another; to erase all its rows, use --device NAME")
	}
	if c.DryRun {
		return c.PrintResult(t, t.Out, map[string]any{"nodes": order.Nodes, "dry_run": true},
			"this would order %s to erase the customer: %s\nno order was issued",
			format.Count(len(order.Nodes), "node"), oversight.JoinFirst(order.Nodes, view.MaxNamedNodes))
	}
	if err := o.SubmitOrder(ctx, order, secret); err != nil {
		return err
	}
	fmt.Fprintln(t.Err, erasureLimits)
	if c.Wait > 0 {
		return c.awaitConfirmations(ctx, t, o.Federation, order)
	}
	fmt.Fprintln(t.Err, oversight.DelayNote)
	return c.PrintResult(t, t.Out, map[string]any{"order": order.Number, "nodes": order.Nodes},
		"order %d instructs %s to erase this customer: %s\nnote the order number, because the audit "+
			"log does not contain the id; run %s to see which nodes have not confirmed",
		order.Number, format.Count(len(order.Nodes), "node"),
		oversight.JoinFirst(order.Nodes, view.MaxNamedNodes),
		advice.Choir("privacy erasures").In(o.Federation.Reader))
}

// warnAboutExactWeights warns that an erasure can reveal information about the erased rows. For
// jobs without differential privacy, the audit log may record each node's weight (its row count),
// so a change in a weight shows which node had the customer. The function does not prompt for
// confirmation, because the command is also run from scripts.
func warnAboutExactWeights(ctx context.Context, t *cli.Terminal, f *client.Federation) error {
	plain, err := jobsWithExactWeights(ctx, f)
	if err != nil {
		return client.Explain(err)
	}
	if len(plain) > 0 {
		fmt.Fprintf(t.Err, "warning: the audit log records each node's weight in %s without "+
			"differential privacy: %s\nafter this order, the next round of such a job can reveal to every "+
			"reader of the log which node had the customer, and how many rows were erased\n",
			format.Count(len(plain), "job"),
			oversight.JoinFirst(plain, view.MaxNamedNodes))
	}
	fmt.Fprintln(t.Err, "in jobs without differential privacy, including deleted jobs, the erased "+
		"rows can be inferred by comparing the sums and weights from before and after the erasure")
	return nil
}

// jobsWithExactWeights returns the jobs that have recorded the nodes' exact weights (row counts) in
// the audit log, or may do so in future rounds. Masked jobs record only coarse weights.
func jobsWithExactWeights(ctx context.Context, f *client.Federation) (names []string, _ error) {
	jobs, err := f.Jobs(ctx)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs {
		if j.Epsilon != 0 || j.Round == 0 && j.Release == 0 {
			continue
		}
		last, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: j.Name, Last: 1})
		if err != nil || len(last.Rounds) > 0 && last.Rounds[0].Masking == nil {
			// A job whose status could not be fetched is included too, so that the warning does not
			// miss it.
			names = append(names, j.Name)
		}
	}
	return names, nil
}

// packOwnerID reads the id of the customer or session, and encodes it for sending to the nodes.
func (c *eraseCommand) packOwnerID(t *cli.Terminal) ([]byte, error) {
	id, file, in := cmp.Or(c.Owner, c.Session), cmp.Or(c.OwnerFile, c.SessionFile), os.Stdin
	if file != "" {
		var err error
		if file != "-" {
			if in, err = os.Open(file); err != nil {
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
	prefix := ""
	if id = strings.TrimSpace(id); c.Session+c.SessionFile != "" && id != "" {
		prefix = schemas.SessionPrefix
	}
	secret, err := ownerid.Pack(prefix + id)
	if err != nil {
		return nil, usererr.Usage(err.Error(), "issue a separate order for each customer")
	}
	if strings.Contains(strings.ToLower(c.Reason), strings.ToLower(id)) {
		return nil, usererr.Usage("--reason contains the customer's id, which the audit log would keep "+
			"permanently",
			"use a different reason, or omit it")
	}
	// A node cannot report this, because its answer must not depend on the customer.
	if records.TwinIDs(id) != nil {
		fmt.Fprintln(t.Err, "warning: ids such as 1 and 1.000, or 1006 and 1.006, are different; if a "+
			"shop writes its ids with three decimals or thousands separators, order each spelling")
	}
	return secret, nil
}

// repeatedOrder returns the number of the original erasure order that --again repeats. If --nodes
// is not given, it also sets c.Nodes to the nodes that have not completed that order and are not
// revoked.
func (c *eraseCommand) repeatedOrder(ctx context.Context, f *client.Federation) (uint64, error) {
	reply, err := f.Orders().List(ctx, &choirv1.ListOrdersRequest{Action: audit.OrderErase})
	if err != nil {
		return 0, client.Explain(err)
	}
	const hint = "run choir privacy erasures to list the open orders"
	for _, status := range reply.Orders {
		record, _ := audit.Decode(status.Record)
		o, ok := record.(*audit.Order)
		if !ok || o.Number != c.Again {
			continue
		}
		named := len(c.Nodes) > 0
		for _, n := range status.Outstanding {
			if !named && !n.Revoked && n.Outcome != audit.OutcomeUnverified {
				c.Nodes = append(c.Nodes, n.Name)
			}
		}
		if len(c.Nodes) == 0 {
			return 0, usererr.WithHint(fmt.Errorf("order %d is not outstanding on any current node, so "+
				"there is nothing to repeat",
				c.Again), hint)
		}
		return cmp.Or(o.Repeats, o.Number), nil
	}
	return 0, usererr.WithHint(fmt.Errorf("there is no erasure order %d", c.Again), hint)
}

// targetNodes returns the sorted names of the nodes that get the order. It fails if one is not a
// member of the federation.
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
		// Devices are not listed, so the coordinator checks their names.
		if !slices.Contains(members, name) && !device.IsName(name) {
			return nil, usererr.WithHint(fmt.Errorf("node %.64q is not a member of the federation", name),
				"run choir cluster nodes to list the members; the owner of a former node can use choir "+
					"data erase")
		}
	}
	if !c.AllNodes {
		members = c.Nodes
	}
	if len(members) == 0 {
		return nil, usererr.WithHint(errors.New("the federation has no nodes that --all-nodes covers"),
			"to reach a device, name it with --device")
	}
	return slices.Compact(slices.Sorted(slices.Values(members))), nil
}
