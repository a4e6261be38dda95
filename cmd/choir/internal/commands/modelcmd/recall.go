package modelcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/platform/pause"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// recallCommand is `choir model recall`.
type recallCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name    string        `arg:"" help:"The model's name." identifier:""`
	Version uint64        `help:"Version of the release to recall." required:"" placeholder:"N"`
	Reason  string        `help:"Reason for the recall, recorded in the audit log. Required for a new recall." placeholder:"TEXT"`
	Wait    time.Duration `help:"How long to wait for the nodes' confirmations." default:"5s"`
	Lost    bool          `help:"Recall a release that the coordinators lost in a restore. Nodes may still be serving such a release."`
	Yes     bool          `help:"Do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (recallCommand) Help() string {
	return `Orders all nodes to stop serving a release and to destroy it. An offline node does so when
it next connects. Nodes fall back to the newest earlier release, if there is one. Jobs that started
from the model are ended, and the model can never be released again. Releases with the same weights
are recalled too, whatever their names. An officer or an operator signs the recall orders.

The command lists the releases derived from this one (they remain until you recall them too), the
jobs whose round models the coordinators still store, and the nodes that have not confirmed the
recall. Run the command again to check progress.

Example: choir model recall purchase --version 3 --reason no-consent --yes`
}

// Run recalls the release, unless it is already recalled, and shows the progress of the recall.
func (c *recallCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Version == 0 {
		return usererr.Usage("there is no release 0; versions start at 1",
			"run choir model list to see the releases")
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	o, err := c.order(ctx, f)
	if err != nil {
		return err
	}
	view, err := findRecall(ctx, f, o)
	if err != nil {
		return err
	}
	if view == nil && strings.TrimSpace(c.Reason) == "" {
		return usererr.Usage("a recall requires a reason", "add --reason TEXT")
	}
	log, issued, err := c.issueOrders(ctx, t, f, o, view == nil)
	if err != nil {
		return err
	}
	result := recallResult{Model: c.Name, Version: c.Version}
	if result.recallView, err = c.await(ctx, f, issued, o, log.copies()); err != nil {
		return err
	}
	if err := result.complete(ctx, f, log); err != nil {
		return fmt.Errorf("release %d of %s was recalled, but the report is incomplete: %w",
			c.Version, c.Name, err)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, result)
	}
	return result.print(t.Out)
}

// order builds the recall order, which is not yet numbered or signed.
func (c *recallCommand) order(ctx context.Context, f *client.Federation) (*audit.Order, error) {
	r, err := f.Operators().GetRelease(ctx, &choirv1.ReleaseRequest{Model: c.Name, Version: c.Version})
	switch missing := status.Code(err) == codes.NotFound; {
	case missing && !c.Lost:
		return nil, usererr.WithHint(client.Explain(err),
			"run choir model list to see the releases; add --lost if this release was lost in a restore")
	case err != nil && !missing:
		return nil, client.Explain(err)
	}
	return &audit.Order{Action: audit.OrderRecall, Reason: c.Reason, Model: c.Name, Version: c.Version,
		Job: r.GetJob(), Blobs: variantBlobs(r)}, nil
}

func variantBlobs(r *choirv1.Release) (blobs [][32]byte) {
	for _, v := range r.GetVariants() {
		var id [32]byte
		copy(id[:], v.Blob)
		blobs = append(blobs, id)
	}
	return blobs
}

// issueOrders submits the recall orders for a release. If `due` is true, it submits o, the order
// for the release itself. If --reason is given, it also recalls the release's copies (releases with
// the same weights). Each copy needs its own order, because nodes identify models only by their
// files.
//
// Another copy could be released while the orders are being submitted. issueOrders therefore
// rereads the audit log until every copy is recalled, and returns the log as it last read it.
func (c *recallCommand) issueOrders(
	ctx context.Context, t *cli.Terminal, f *client.Federation, o *audit.Order, due bool,
) (log *recallLog, issued bool, _ error) {
	for ; ; due, issued = false, true {
		log = readRecallLog(ctx, t, f, o)
		var orders []*audit.Order
		if due {
			orders = append(orders, o)
		}
		if strings.TrimSpace(c.Reason) != "" {
			orders = log.addPendingCopies(orders, c.Reason)
		}
		if len(orders) == 0 {
			return log, issued, nil
		}
		if err := cli.Confirm(t, c.Yes, recallQuestion(orders)); err != nil {
			return nil, issued, err
		}
		for _, one := range orders {
			if err := f.SubmitOrder(ctx, one, nil); err != nil && one != o {
				return nil, issued, usererr.WithHint(
					fmt.Errorf("cannot recall a copy of the release (%s, release %d): %w",
						one.Model, one.Version, err),
					"run this command again to recall the remaining copies")
			} else if err != nil {
				return nil, issued, err
			}
		}
	}
}

func recallQuestion(orders []*audit.Order) string {
	var names []string
	for _, o := range orders {
		names = append(names, fmt.Sprintf("%s, release %d,", o.Model, o.Version))
	}
	return "permanently recall " + strings.Join(names, " and its copy ") + " from all nodes?"
}

// await returns the progress of the recall. If `wait` is true, it first waits until the nodes have
// confirmed the recall or the --wait timeout has passed.
func (c *recallCommand) await(
	ctx context.Context, f *client.Federation, wait bool, o *audit.Order, copies []*audit.Order,
) (*recallView, error) {
	member := func(n unconfirmedView) bool { return !n.Revoked }
	for end := time.Now().Add(c.Wait); ; {
		view, err := findRecall(ctx, f, o, copies...)
		if err == nil && view == nil {
			err = fmt.Errorf("the coordinator accepted recall order %d, but the order is missing from the "+
				"coordinator's list of orders", o.Number)
		}
		if err != nil || !wait || !slices.ContainsFunc(view.Outstanding, member) ||
			!time.Now().Before(end) || pause.For(ctx, 250*time.Millisecond) != nil {
			return view, err
		}
	}
}

// findRecall returns the progress of the recall of the given release, or nil if the release is not
// recalled. A node counts as unconfirmed until it has also confirmed the recall of the release's
// copies (releases with the same weights).
func findRecall(
	ctx context.Context, f *client.Federation, release *audit.Order, copies ...*audit.Order,
) (view *recallView, _ error) {
	list, err := f.Orders().List(ctx, &choirv1.ListOrdersRequest{Action: audit.OrderRecall})
	asked, revoked := uint32(0), map[string]bool{}
	for _, s := range list.GetOrders() {
		// Records that cannot be decoded are skipped, because a coordinator with a newer version of
		// choir may send unknown kinds.
		record, _ := audit.Decode(s.Record)
		o, ok := record.(*audit.Order)
		recalls := func(r *audit.Order) bool { return ok && o.Recalls(r.Model, r.Version, r.Blobs...) }
		if !recalls(release) && !slices.ContainsFunc(copies, recalls) {
			continue
		}
		if view == nil && recalls(release) {
			view = &recallView{Order: o.Number, By: o.By, Time: time.UnixMilli(o.TimeMS).UTC(),
				Reason: o.Reason, Outstanding: []unconfirmedView{}}
		}
		asked = max(asked, s.Asked)
		for _, n := range s.Outstanding {
			revoked[n.Name] = n.Revoked
		}
	}
	if view == nil {
		return nil, client.Explain(err)
	}
	view.Nodes = asked
	for _, name := range slices.Sorted(maps.Keys(revoked)) {
		view.Outstanding = append(view.Outstanding, unconfirmedView{name, revoked[name]})
	}
	return view, nil
}

// recallLog holds what the verified audit log records about a release and its copies (releases with
// the same weights).
type recallLog struct {
	audit.Reach
	records []audit.Record
	orders  audit.Orders
	lost    bool  // the release is missing from the log
	err     error // error from reading the log; the recall continues despite it
}

func readRecallLog(
	ctx context.Context, t *cli.Terminal, f *client.Federation, o *audit.Order,
) *recallLog {
	log, err := client.FetchAuditLogFrom(ctx, t, f)
	if err != nil {
		return &recallLog{err: err}
	}
	return &recallLog{Reach: audit.ReachOf(log.Records, o.Model, o.Version), records: log.Records,
		orders: audit.OrdersOf(log.Records), lost: len(o.Blobs) == 0}
}

// copies returns a recall order for each release with the same weights. The orders have no reason
// or signature yet.
func (l *recallLog) copies() (all []*audit.Order) {
	for _, r := range l.Copies {
		all = append(all, &audit.Order{Action: audit.OrderRecall, Model: r.Model, Version: r.Version,
			Job: r.Job, Blobs: r.Blobs()})
	}
	return all
}

// addPendingCopies appends a recall order for each copy of the recalled release. A copy is another
// release with the same weights. A copy gets no order if other orders already list all of its
// files.
func (l *recallLog) addPendingCopies(orders []*audit.Order, reason string) []*audit.Order {
	isWeights := func(r audit.Record) bool { return r.Kind() == audit.KindWeights }
	if !slices.ContainsFunc(l.records, isWeights) {
		// This audit log predates protocol version 4, so it has no digests of model weights.
		// Without them, the only copies that can be found are releases that share a file with the
		// recalled release. Shared files are already recalled, so no further order is needed.
		return orders
	}
	named := l.orders.RecalledBlobs()
	name := func(o *audit.Order) {
		for _, blob := range o.Blobs {
			named[blob] = true
		}
	}
	for _, o := range orders {
		name(o)
	}
	for _, o := range l.copies() {
		if slices.ContainsFunc(o.Blobs, func(blob [32]byte) bool { return !named[blob] }) {
			o.Reason, orders = reason, append(orders, o)
			name(o)
		}
	}
	return orders
}
