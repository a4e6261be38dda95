package modelcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// promoteCommand is `choir model promote`.
type promoteCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name  string `arg:"" help:"The model's name." identifier:""`
	Force bool   `help:"Promote it whatever the nodes report."`
}

// Help is the text of --help.
func (promoteCommand) Help() string {
	return `Gives the newest release to all nodes after a canary. Nodes report failed requests, latency, and how
often they were right where the outcome is known. The command refuses a release that does worse than
the one before, or about which too little is known. choir model show NAME prints these metrics.
Without any feedback it compares only failures and latency, and says so. Where nodes may send no
such metrics, as under an officer's cap or required masks, it needs --force.

Example: choir model promote purchase`
}

// Run promotes the release.
func (c *promoteCommand) Run(ctx context.Context, t *cli.Terminal) error {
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
	return c.PrintResult(t, t.Out, map[string]any{"model": r.Model, "version": r.Version},
		"%s, release %d: all nodes fetch it", r.Model, r.Version)
}

// explain adds what to do to a refusal.
func (c *promoteCommand) explain(ctx context.Context, f *client.Federation, err error) error {
	hint := ""
	switch {
	case rpc.Reason(err) == rpc.CanaryWorse, rpc.Reason(err) == rpc.CanaryNoData:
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
	return usererr.WithHint(client.Explain(err), hint)
}
