package modelcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// rollbackCommand is `choir model rollback`.
type rollbackCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name   string      `arg:"" help:"The model's name." identifier:""`
	To     uint64      `help:"The release whose model to restore." required:"" placeholder:"VERSION"`
	Canary cli.Percent `help:"Roll out to this share of the nodes first, such as 10%. Default: all nodes." placeholder:"SHARE"`
}

// Help returns the detailed text for --help.
func (rollbackCommand) Help() string {
	return `Publishes the model of an earlier release again, under the next version number. Nodes
download it like any other release and serve it immediately. The audit log records who ordered the
rollback.

Example: choir model rollback purchase --to 3`
}

// Run publishes the earlier release's model as a new release.
func (c *rollbackCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	r, err := f.Rollouts().RollBack(ctx, &choirv1.RollBackRequest{Model: c.Name, Version: c.To,
		CanaryPercent: uint32(c.Canary)})
	if err != nil {
		return explainRelease(err)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, newReleaseView(r))
	}
	_, err = fmt.Fprintf(t.Out, "%s, release %d: restores the model of release %d; %s\n",
		r.Model, r.Version,
		r.From, rolloutText(r))
	return err
}

// explainRelease adds a hint to the error of a call that names an unsuitable release.
func explainRelease(err error) error {
	if code := status.Code(err); code == codes.NotFound || code == codes.FailedPrecondition {
		return usererr.WithHint(client.Explain(err), "run choir model list to see the releases")
	}
	return client.Explain(err)
}

// rolloutText describes which nodes get a release.
func rolloutText(r *choirv1.Release) string {
	if r.Canary == nil {
		return "rolling out to all nodes"
	}
	return fmt.Sprintf("rolling out to %d %% of the nodes; %s",
		r.Canary.Percent, otherNodes(r.Canary.After))
}
