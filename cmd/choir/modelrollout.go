package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// modelRollback is `choir model rollback`.
type modelRollback struct {
	client.ContextFlag
	cli.OutputFlag
	Name   string      `arg:"" help:"The model's name."`
	To     uint64      `help:"The release whose model to bring back." required:"" placeholder:"VERSION"`
	Canary cli.Percent `help:"Give it to this share of the nodes first, such as 10%. Default: all nodes." placeholder:"SHARE"`
}

// Help is the text of --help.
func (modelRollback) Help() string {
	return `Releases the model of an earlier release again, under the next version number. Nodes fetch it like
any release and serve it at once. The audit log records who ordered it.

Example: choir model rollback purchase --to 3`
}

// Run rolls back.
func (c *modelRollback) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	r, err := f.Rollouts().RollBack(ctx, &choirv1.RollBackRequest{Model: c.Name, Version: c.To,
		CanaryPercent: uint32(c.Canary)})
	if code := status.Code(err); code == codes.NotFound || code == codes.FailedPrecondition {
		return cli.WithHint(client.Explain(err), "choir model list shows the releases")
	} else if err != nil {
		return client.Explain(err)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, newReleaseView(r))
	}
	_, err = fmt.Fprintf(t.Out, "%s, release %d: the model of release %d; %s\n", r.Model, r.Version,
		r.From, rolloutText(r))
	return err
}

// rolloutText says which nodes get a release.
func rolloutText(r *choirv1.Release) string {
	if r.Canary == nil {
		return "all nodes fetch it"
	}
	return fmt.Sprintf("%d%% of the nodes fetch it, the others keep release %d",
		r.Canary.Percent, r.Canary.After)
}

// modelPromote is `choir model promote`.
type modelPromote struct {
	client.ContextFlag
	cli.OutputFlag
	Name  string `arg:"" help:"The model's name."`
	Force bool   `help:"Promote it whatever the nodes report."`
}

// Help is the text of --help.
func (modelPromote) Help() string {
	return `Gives the newest release to all nodes after a canary. Nodes report failed requests, latency, and how
often they were right where the outcome is known. The command refuses a release that does worse than
the one before, or about which too little is known. choir model show NAME prints these figures.
Without any feedback it compares only failures and latency, and says so.

Example: choir model promote purchase`
}

// Run promotes the release.
func (c *modelPromote) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	r, err := f.Rollouts().Promote(ctx, &choirv1.PromoteRequest{Model: c.Name, Force: c.Force})
	if err != nil {
		return c.explain(ctx, f, err)
	}
	if r.Canary != nil {
		newCanaryView(r.Canary).noteNoOutcomes(t.Err)
	}
	return c.Tell(t, t.Out, map[string]any{"model": r.Model, "version": r.Version},
		"%s, release %d: all nodes fetch it", r.Model, r.Version)
}

// explain adds what to do to a refusal.
func (c *modelPromote) explain(ctx context.Context, f *client.Federation, err error) error {
	hint := ""
	switch {
	case rpc.Reason(err) == rpc.CanaryWorse:
		r, _ := f.Operators().GetRelease(ctx, &choirv1.ReleaseRequest{Model: c.Name})
		hint = fmt.Sprintf("take it back with choir model rollback %s --to %d, or add --force", c.Name,
			r.GetCanary().GetAfter())
	case rpc.Reason(err) == rpc.CanaryUnknown:
		hint = "try again later, or add --force"
	case status.Code(err) == codes.NotFound, status.Code(err) == codes.FailedPrecondition:
		hint = "choir model list shows the releases"
	default:
		return client.Explain(err)
	}
	return cli.WithHint(client.Explain(err), hint)
}

// canaryView says which nodes get a release, and how it does there.
type canaryView struct {
	Percent   uint32       `json:"percent"` // share of the nodes
	After     uint64       `json:"after"`   // release that the other nodes keep
	Own       *servingView `json:"own,omitempty"`
	Before    *servingView `json:"before,omitempty"`
	Objection string       `json:"objection,omitempty"` // why it is not promoted without --force
}

// servingView says how a release does, over the nodes that serve it.
type servingView struct {
	Nodes    uint32  `json:"nodes"`
	Requests int64   `json:"requests"`
	Failed   int64   `json:"failed"`
	Latency  float64 `json:"latency_ms"` // 95 % of the answers took at most this long
	Outcomes int64   `json:"outcomes"`   // predictions whose outcome is known
	Correct  int64   `json:"correct"`
}

func newCanaryView(c *choirv1.Canary) *canaryView {
	return &canaryView{c.Percent, c.After, newServingView(c.Own), newServingView(c.Before),
		c.Objection}
}

func newServingView(s *choirv1.ServingSum) *servingView {
	if s == nil {
		return nil
	}
	return &servingView{s.Nodes, s.Requests, s.Failed, float64(s.LatencyUs) / 1000, s.Examples,
		s.Correct}
}

// print shows how a canary does beside the release before.
func (c *canaryView) print(t *cli.Terminal, r releaseView) error {
	fmt.Fprintf(t.Out, "%d%% of the nodes get it, the others keep release %d\n", c.Percent, c.After)
	if c.Own == nil {
		return nil
	}
	tab := cli.NewTable("RELEASE", "NODES", "REQUESTS", "FAILED", "95% WITHIN", "OUTCOMES", "RIGHT")
	for _, row := range []struct {
		version uint64
		*servingView
	}{{r.Version, c.Own}, {c.After, c.Before}} {
		right := ""
		if row.Outcomes > 0 {
			right = fmt.Sprintf("%.1f%%", 100*float64(row.Correct)/float64(row.Outcomes))
		}
		tab.Add(row.version, row.Nodes, row.Requests, row.Failed,
			time.Duration(row.Latency*float64(time.Millisecond)), row.Outcomes, right)
	}
	if err := tab.Print(t.Out, "no reports"); err != nil {
		return err
	}
	c.noteNoOutcomes(t.Out)
	if c.Objection != "" {
		fmt.Fprintln(t.Out, "not to be promoted yet:", c.Objection)
	}
	fmt.Fprint(t.Out, "it waits for a person: ")
	if !r.Deleted {
		fmt.Fprintf(t.Out, "choir model promote %s gives it to all nodes, ", r.Model)
	}
	fmt.Fprintf(t.Out, "choir model rollback %s --to %d ends it\n\n", r.Model, c.After)
	return nil
}

// noteNoOutcomes says so if the canary is judged without its accuracy.
func (c *canaryView) noteNoOutcomes(w io.Writer) {
	if c.Own != nil && c.Own.Outcomes == 0 && c.Before.Outcomes == 0 {
		fmt.Fprintln(w, "accuracy was not compared: neither release has feedback on two or more nodes")
	}
}
