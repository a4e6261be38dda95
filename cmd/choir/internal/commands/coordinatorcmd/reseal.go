package coordinatorcmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/daemon"
)

// resealCommand is `choir coordinator reseal`.
type resealCommand struct {
	daemon.ResealFlags
	Config string `help:"The coordinator's configuration." required:"" placeholder:"FILE" type:"path"`
}

// Help is the text of --help.
func (resealCommand) Help() string {
	return daemon.ResealHelp + "Example: choir coordinator reseal --config c1.yaml"
}

// Run changes how the coordinator's keys are sealed.
func (c *resealCommand) Run(_ context.Context, t *cli.Terminal) error {
	file, err := coordinatorfile.Read(c.Config)
	if err != nil {
		return err
	}
	return c.Reseal(t, file.Dir, file.UnsealKeys)
}
