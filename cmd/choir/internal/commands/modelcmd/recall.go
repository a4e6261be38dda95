package modelcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/auditlog"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/format"
	"choir.example/internal/pause"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// recallCommand is `choir model recall`.
type recallCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name    string        `arg:"" help:"The model's name."`
	Version uint64        `help:"Which release." required:"" placeholder:"N"`
	Reason  string        `help:"Why, for the audit log. A new recall needs it." placeholder:"TEXT"`
	Wait    time.Duration `help:"How long to wait for the nodes' confirmations." default:"5s"`
	Lost    bool          `help:"Recall a release that a restore has lost, and that nodes may still serve."`
	Yes     bool          `help:"Do not ask for confirmation."`
}

// Help is the text of --help.
func (recallCommand) Help() string {
	return `Orders all nodes to stop serving a release and to destroy it; a node that is off does so at its first
contact. Nodes get the newest earlier release instead, if there is one. Jobs that train from the model
end, and it can never be released again. An officer or an operator signs the order.

The command lists the releases that descend from this one, which stay until you recall them too, and the
nodes that have not confirmed. Run it again to see how far they are.

Example: choir model recall purchase --version 3 --reason no-consent --yes`
}

// recallView is a recall for programs.
type recallView struct {
	Order       uint64            `json:"order"`
	By          string            `json:"by"`
	Time        time.Time         `json:"time"`
	Reason      string            `json:"reason"`
	Nodes       uint32            `json:"nodes"` // how many must confirm
	Outstanding []unconfirmedView `json:"outstanding"`
}

type unconfirmedView struct {
	Name    string `json:"name"`
	Revoked bool   `json:"revoked,omitempty"`
}

// descendantView is a release that descends from a recalled one.
type descendantView struct {
	Model         string `json:"model"`
	Version       uint64 `json:"version"`
	Job           string `json:"job"`
	ParentModel   string `json:"parent_model"`
	ParentVersion uint64 `json:"parent_version"`
	Same          bool   `json:"same_model"` // it has its parent's weights
	Recalled      bool   `json:"recalled"`
}

// recallResult is what the command prints.
type recallResult struct {
	Model   string `json:"model"`
	Version uint64 `json:"version"`
	*recallView
	Serves      uint64           `json:"serves"`                // release that nodes get now; 0: none
	ServesFrom  uint64           `json:"serves_from,omitempty"` // earlier release whose model it has
	Descendants []descendantView `json:"descendants"`
}

// Run recalls the release, unless that is done, and shows how far the recall is.
func (c *recallCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Version == 0 {
		return cli.Usage("there is no release 0", "choir model list shows the releases")
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	o, err := c.order(ctx, f)
	if err != nil {
		return err
	}
	view, err := findRecall(ctx, f, o.Model, o.Version, o.Blobs)
	if err == nil && view == nil {
		view, err = c.give(ctx, t, f, o)
	}
	if err != nil {
		return err
	}
	result := recallResult{Model: c.Name, Version: c.Version, recallView: view}
	if err := result.complete(ctx, t, f); err != nil {
		return fmt.Errorf("release %d of %s is recalled, but: %w", c.Version, c.Name, err)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, result)
	}
	return result.print(t.Out)
}

// order returns the recall, without number and signature.
func (c *recallCommand) order(ctx context.Context, f *client.Federation) (*audit.Order, error) {
	r, err := f.Operators().GetRelease(ctx, &choirv1.ReleaseRequest{Model: c.Name, Version: c.Version})
	switch missing := status.Code(err) == codes.NotFound; {
	case missing && !c.Lost:
		return nil, cli.WithHint(client.Explain(err),
			"choir model list shows the releases; add --lost if a restore has lost this one")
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

// give signs and sends the order, and waits up to --wait for the nodes' confirmations.
func (c *recallCommand) give(
	ctx context.Context, t *cli.Terminal, f *client.Federation, o *audit.Order,
) (*recallView, error) {
	if strings.TrimSpace(c.Reason) == "" {
		return nil, cli.Usage("a recall needs a reason", "add --reason TEXT")
	}
	question := fmt.Sprintf("recall %s, release %d, from all nodes, for good?", c.Name, c.Version)
	if err := cli.Confirm(t, c.Yes, question); err != nil {
		return nil, err
	}
	if err := f.Give(ctx, o, nil); err != nil {
		return nil, err
	}
	member := func(n unconfirmedView) bool { return !n.Revoked }
	for end := time.Now().Add(c.Wait); ; {
		view, err := findRecall(ctx, f, o.Model, o.Version, o.Blobs)
		if err == nil && view == nil {
			err = fmt.Errorf("the coordinator took order %d, and does not list it", o.Number)
		}
		if err != nil || !slices.ContainsFunc(view.Outstanding, member) || !time.Now().Before(end) ||
			pause.For(ctx, 250*time.Millisecond) != nil {
			return view, err
		}
	}
}

// findRecall returns the recall of a release, nil if there is none.
func findRecall(
	ctx context.Context, f *client.Federation, model string, version uint64, blobs [][32]byte,
) (*recallView, error) {
	list, err := f.Orders().List(ctx, &choirv1.ListOrdersRequest{Model: model})
	for _, s := range list.GetOrders() {
		record, _ := audit.Decode(s.Record) // a newer program may list other records
		if o, ok := record.(*audit.Order); ok && o.Recalls(model, version, blobs...) {
			view := &recallView{o.Number, o.By, time.UnixMilli(o.TimeMS).UTC(), o.Reason, s.Asked,
				[]unconfirmedView{}}
			for _, n := range s.Outstanding {
				view.Outstanding = append(view.Outstanding, unconfirmedView{n.Name, n.Revoked})
			}
			return view, nil
		}
	}
	return nil, client.Explain(err)
}

// complete adds what the verified log says: the release that nodes get, and the descendants.
func (r *recallResult) complete(ctx context.Context, t *cli.Terminal, f *client.Federation) error {
	log, err := auditlog.FetchFrom(ctx, t, f)
	if err != nil {
		return err
	}
	orders := audit.OrdersOf(log.Records)
	r.Descendants = []descendantView{}
	for _, d := range audit.Descendants(log.Records, r.Model, r.Version) {
		r.Descendants = append(r.Descendants, descendantView{d.Model, d.Version, d.Job, d.Parent.Model,
			d.Parent.Version, d.Same, orders.Recalling(d.Model, d.Version, d.Blobs()...) != nil})
	}
	releases, err := f.Releases(ctx)
	slices.SortFunc(releases,
		func(a, b *choirv1.Release) int { return cmp.Compare(a.Version, b.Version) })
	published := func(v *choirv1.Variant) bool { return v.Published }
	for _, x := range releases {
		switch {
		case x.Model != r.Model || !slices.ContainsFunc(x.Variants, published):
		case x.Recalled > 0:
			r.Serves, r.ServesFrom = 0, 0
		case !x.Deleted:
			r.Serves, r.ServesFrom = x.Version, x.From
		}
	}
	return err
}

func (r *recallResult) print(w io.Writer) error {
	fmt.Fprintf(w, "%s, release %d: ", r.Model, r.Version)
	r.recallView.print(w)
	switch {
	case r.Serves == 0:
		fmt.Fprintf(w, "no release replaces it: predictions of %s fail until there is a new one\n",
			r.Model)
	case r.ServesFrom > 0:
		fmt.Fprintf(w, "nodes get release %d, the model of release %d\n", r.Serves, r.ServesFrom)
	default:
		fmt.Fprintf(w, "nodes get release %d\n", r.Serves)
	}
	if len(r.Descendants) == 0 {
		_, err := fmt.Fprintln(w, "no release descends from it")
		return err
	}
	fmt.Fprintln(w, "\nthese releases descend from it:")
	tab := cli.NewTable("MODEL", "VERSION", "JOB", "DESCENT", "TO RECALL IT")
	for _, d := range r.Descendants {
		how, cure := "trained from", "is recalled"
		if d.Same {
			how = "the model of"
		}
		if !d.Recalled {
			cure = fmt.Sprintf("choir model recall %s --version %d --reason TEXT", d.Model, d.Version)
		}
		tab.Add(d.Model, d.Version, d.Job,
			fmt.Sprintf("%s %s %d", how, d.ParentModel, d.ParentVersion), cure)
	}
	return tab.Print(w, "")
}

// print says who recalled a release, and which nodes have not confirmed.
func (v *recallView) print(w io.Writer) {
	fmt.Fprintf(w, "recalled by %s on %s (order %d): %q\n", v.By,
		v.Time.Format("2006-01-02 15:04 MST"),
		v.Order, v.Reason)
	var names []string
	for _, n := range v.Outstanding {
		names = append(names, n.Name)
		if n.Revoked {
			names[len(names)-1] += " (revoked)"
		}
	}
	fmt.Fprintf(w, "%d of %s confirmed; outstanding: %s\n", int(v.Nodes)-len(names),
		format.Count(v.Nodes, "node"), cmp.Or(strings.Join(names, ", "), "none"))
}
