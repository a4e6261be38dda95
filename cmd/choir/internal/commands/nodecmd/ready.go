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

// Help is the text of --help.
func (readyCommand) Help() string {
	return daemon.ReadyHelp + `

Example: choir node ready --config n1.yaml`
}

// Run asks the node.
func (c *readyCommand) Run(ctx context.Context, t *cli.Terminal) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	return c.Retry(ctx, func() error { return c.Probe(ctx, t, "node "+file.Name, file.Health) })
}
