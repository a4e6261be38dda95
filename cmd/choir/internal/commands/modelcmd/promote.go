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
	Force bool   `help:"Promote the release regardless of the metrics that nodes report."`
}

// Help returns the detailed text for --help.
func (promoteCommand) Help() string {
	return `Rolls out the newest release to all nodes after a canary. Nodes report failed requests,
latency, and accuracy on predictions whose outcome is known. The command refuses to promote a
release that performs worse than the previous one, or that has too little data. choir model show
NAME prints these metrics.

Without any feedback, the command compares only failures and latency, and prints a note. If nodes
are not allowed to report these metrics, for example because an officer has capped epsilon or
requires secure aggregation, you must add --force.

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
		"%s, release %d: rolling out to all nodes", r.Model, r.Version)
}

// explain adds a hint to the error returned by a failed promotion.
func (c *promoteCommand) explain(ctx context.Context, f *client.Federation, err error) error {
	hint := ""
	switch {
	case rpc.Reason(err) == rpc.CanaryWorse, rpc.Reason(err) == rpc.CanaryNoData:
		r, _ := f.Operators().GetRelease(ctx, &choirv1.ReleaseRequest{Model: c.Name})
		hint = "add --force"
		if kept := r.GetCanary().GetAfter(); kept > 0 {
			hint = fmt.Sprintf("roll back with choir model rollback %s --to %d, or add --force",
				c.Name, kept)
		}
	case rpc.Reason(err) == rpc.CanaryUnknown:
		hint = "try again later, or add --force"
	case status.Code(err) == codes.NotFound, status.Code(err) == codes.FailedPrecondition:
		hint = "run choir model list to see the releases"
	default:
		return client.Explain(err)
	}
	return usererr.WithHint(client.Explain(err), hint)
}
