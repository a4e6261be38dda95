package clustercmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	choirv1 "choir.example/proto/choir/v1"
)

// removeCommand implements `choir cluster remove`.
type removeCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name string `arg:"" help:"The coordinator's name."`
	Yes  bool   `help:"Do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (removeCommand) Help() string {
	return `Removes the coordinator's vote and revokes its certificate. The command fails if data that is still
needed would no longer be stored on a majority of the remaining coordinators. To bring back a
coordinator that lost its disk, remove it and then join it again with a new token.

Example: choir cluster remove c2 --yes`
}

// Run removes a coordinator.
func (c *removeCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if err := cli.Confirm(t, c.Yes, "remove coordinator "+c.Name+" permanently?"); err != nil {
		return err
	}
	if err := f.DeprioritizeAddress(ctx, c.Name); err != nil {
		return err
	}
	if _, err := f.Operators().RemoveCoordinator(ctx,
		&choirv1.RemoveCoordinatorRequest{Name: c.Name}); err != nil {
		return client.Explain(err)
	}
	if err := c.PrintResult(t, t.Err, map[string]any{"name": c.Name, "state": "removed"},
		"%s is no longer a coordinator", c.Name); err != nil {
		return err
	}
	_, err = f.Status(ctx)
	return err
}
