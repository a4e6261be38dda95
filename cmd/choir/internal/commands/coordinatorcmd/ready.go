package coordinatorcmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/daemon"
)

// readyCommand implements `choir coordinator ready`.
type readyCommand struct {
	cli.WaitFlag
	daemon.AliveFlag
	Config string `help:"The coordinator's configuration file." required:"" placeholder:"FILE" type:"path"`
}

// Help returns the detailed text for --help.
func (readyCommand) Help() string {
	return daemon.ReadyHelp + `

Example: choir coordinator ready --config c1.yaml`
}

// Run probes the coordinator's health endpoint.
func (c *readyCommand) Run(ctx context.Context, t *cli.Terminal) error {
	file, err := coordinatorfile.Read(c.Config)
	if err != nil {
		return err
	}
	return c.Await(ctx, t, c.WaitFlag, "coordinator "+file.Name, file.Health)
}
