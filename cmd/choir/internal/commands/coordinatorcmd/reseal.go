package coordinatorcmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/daemon"
)

// resealCommand implements `choir coordinator reseal`.
type resealCommand struct {
	daemon.ResealFlags
	Config string `help:"The coordinator's configuration file." required:"" placeholder:"FILE" type:"path"`
}

// Help returns the detailed text for --help.
func (resealCommand) Help() string {
	return daemon.ResealHelp + "Example: choir coordinator reseal --config c1.yaml"
}

// Run changes how the coordinator's keys are encrypted.
func (c *resealCommand) Run(_ context.Context, t *cli.Terminal) error {
	file, err := coordinatorfile.Read(c.Config)
	if err != nil {
		return err
	}
	return c.Reseal(t, file.Dir, file.UnsealKeys)
}
