package nodecmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/cmd/choir/internal/localnode"
)

// resealCommand is `choir node reseal`.
type resealCommand struct {
	localnode.Flag
	daemon.ResealFlags
}

// Help returns the detailed text for --help.
func (resealCommand) Help() string {
	return daemon.ResealHelp + "Example: choir node reseal --config n1.yaml"
}

// Run changes how the node's keys are encrypted.
func (c *resealCommand) Run(_ context.Context, t *cli.Terminal) error {
	file, err := c.ReadConfig()
	if err != nil {
		return err
	}
	return c.Reseal(t, file.Dir, file.UnsealKeys)
}
