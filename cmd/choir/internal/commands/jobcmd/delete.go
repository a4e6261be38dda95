package jobcmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	choirv1 "choir.example/proto/choir/v1"
)

// deleteCommand implements `choir job delete`.
type deleteCommand struct {
	jobNameFlags
	Yes bool `help:"Do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (deleteCommand) Help() string {
	return `Deletes the rounds of a job that has ended, along with their models. The job's releases and audit
records are kept, and its name cannot be reused.

Example: choir job delete purchase --yes`
}

// Run deletes the job.
func (c *deleteCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if err := cli.Confirm(t, c.Yes,
		"delete job "+c.Name+" and the models of its rounds?"); err != nil {
		return err
	}
	if _, err := f.Upkeep().DeleteJob(ctx, &choirv1.DeleteJobRequest{Name: c.Name}); err != nil {
		return client.JobError(c.Name, err)
	}
	return c.PrintResult(t, t.Err, map[string]any{"name": c.Name, "deleted": true},
		"deleted job %s; its releases and audit records are kept", c.Name)
}
