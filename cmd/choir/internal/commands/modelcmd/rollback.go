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
	To     uint64      `help:"The release whose model to bring back." required:"" placeholder:"VERSION"`
	Canary cli.Percent `help:"Give it to this share of the nodes first, such as 10%. Default: all nodes." placeholder:"SHARE"`
}

// Help is the text of --help.
func (rollbackCommand) Help() string {
	return `Releases the model of an earlier release again, under the next version number. Nodes fetch it like
any release and serve it at once. The audit log records who ordered it.

Example: choir model rollback purchase --to 3`
}

// Run rolls back.
func (c *rollbackCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	r, err := f.Rollouts().RollBack(ctx, &choirv1.RollBackRequest{Model: c.Name, Version: c.To,
		CanaryPercent: uint32(c.Canary)})
	if code := status.Code(err); code == codes.NotFound || code == codes.FailedPrecondition {
		return usererr.WithHint(client.Explain(err), "choir model list shows the releases")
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
