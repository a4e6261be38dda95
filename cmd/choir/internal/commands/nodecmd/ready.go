package nodecmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
)

// readyCommand is `choir node ready`.
type readyCommand struct {
	localnode.Flag
	cli.WaitFlag
	daemon.AliveFlag
}

// Help returns the detailed text for --help.
func (readyCommand) Help() string {
	return daemon.ReadyHelp + `

Example: choir node ready --config n1.yaml`
}

// ChooseNode defaults to the first shop.
func (c *readyCommand) ChooseNode(t *cli.Terminal) error { return c.ChooseFirst(t) }

// Run probes the node's health endpoint.
func (c *readyCommand) Run(ctx context.Context, t *cli.Terminal) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	return c.Await(ctx, t, c.WaitFlag, "node "+file.Name, file.Health)
}
