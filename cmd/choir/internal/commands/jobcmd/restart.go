package jobcmd

import (
	"cmp"
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// restartCommand implements `choir job restart`.
type restartCommand struct {
	jobNameFlags
	Yes bool `help:"Restart a masked job without asking."`
}

const restartWarning = "If only one node of a fixed set has changed its rows, the difference " +
	"between the old and the new statistics reveals that node's sums."

// Help returns the detailed text for --help.
func (restartCommand) Help() string {
	return `Use this after a node has converted its units. The job ends its current run, collects new
statistics, and trains from scratch. Nodes then compare their units with the new statistics. The new
model replaces the served one unless it is worse.

A restart is a job update, and includes any pending one. An idle job that is masked or approved keeps
its schedule. A masked job's terms gain the permission to recompute statistics, which may need an
officer's approval. Private jobs, device jobs and jobs that run once cannot be restarted.

Example: choir job restart purchase`
}

// Run restarts the job.
func (c *restartCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	present, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: c.Name, Last: 1})
	if err != nil {
		return client.JobError(c.Name, err)
	}
	if present.Spec.GetEveryMs() == 0 {
		return usererr.WithHint(fmt.Errorf("job %s runs only once, so it cannot be restarted", c.Name),
			fmt.Sprintf("run choir job stop %s, and submit the job file with a new name and model: %s",
				c.Name, cmp.Or(present.Spec.GetModel(), c.Name)))
	}
	if d := declaredBy(present); d.Masks.On && !d.Devices && !d.Privacy.Protects() {
		fmt.Fprintln(t.Err, restartWarning)
		if err := cli.Confirm(t, c.Yes, "restart job "+c.Name+"?"); err != nil {
			return err
		}
	}
	reply, err := jobfile.Restart(ctx, f, present, t.Err)
	if err != nil {
		return err
	}
	v := newUpdateView(reply.Update)
	v.Waits = f.Reader.Address(reply.Update.GetOffers(), v.Waits)[0]
	if c.JSON() {
		return cli.PrintJSON(t.Out, struct {
			Name string `json:"name"`
			*updateView
		}{c.Name, v})
	}
	fmt.Fprintf(t.Out, "updated job %s:\n", c.Name)
	v.print(t.Out)
	return nil
}
