package jobcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/present/format"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// keepCommand implements `choir job keep`.
type keepCommand struct {
	jobNameFlags
	Models uint32 `help:"How many past models to keep." required:"" placeholder:"N"`
}

// Help returns the detailed text for --help.
func (keepCommand) Help() string {
	return `Coordinators delete the models of older rounds. A new job keeps 8 models, unless its job file sets
keep_models. Jobs that were submitted before this limit existed keep all their models until you set
a limit.

Example: choir job keep purchase --models 8`
}

// Run changes how many models the job keeps.
func (c *keepCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.Models < 1 || c.Models > 1e6 {
		return usererr.Usage(fmt.Sprintf("--models is %d; expected 1 to 1000000", c.Models), "")
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if _, err := f.Operators().ControlJob(ctx, &choirv1.ControlJobRequest{Name: c.Name,
		Action: state.ActionKeep, KeepModels: c.Models}); err != nil {
		return client.JobError(c.Name, err)
	}
	return c.PrintResult(t, t.Err, map[string]any{"name": c.Name, "keep_models": c.Models},
		"job %s now keeps the models of its last %s", c.Name, format.Count(c.Models, "round"))
}
