package modelcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	choirv1 "choir.example/proto/choir/v1"
)

// releaseCommand is `choir model release`.
type releaseCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name    string      `arg:"" help:"The model's name." identifier:""`
	Version uint64      `help:"The held release." required:"" placeholder:"VERSION"`
	Canary  cli.Percent `help:"Roll out to this share of the nodes first, such as 10%. Default: as its job or push says." placeholder:"SHARE"`
}

// Help returns the detailed text for --help.
func (releaseCommand) Help() string {
	return `A new model is held if it is clearly worse than the served release or the baseline, or if it
cannot be compared with the served release. This command publishes it anyway, under the next version
number. The audit log records who did so. Nodes install it without comparing it on their own rows.

If pushes need an officer's approval, an officer must first run choir job approve for the release's job.

Example: choir model release purchase --version 4`
}

// Run publishes the held release.
func (c *releaseCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	r, err := f.Rollouts().RollBack(ctx, &choirv1.RollBackRequest{Model: c.Name, Version: c.Version,
		CanaryPercent: uint32(c.Canary), Held: true})
	if err != nil {
		return explainRelease(err)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, newReleaseView(r))
	}
	_, err = fmt.Fprintf(t.Out, "%s, release %d: the model of the held release %d; %s\n", r.Model,
		r.Version, r.From, rolloutText(r))
	return err
}
