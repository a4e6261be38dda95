package jobcmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/privacy/audit"
)

// decisionFlags holds the arguments of the commands with which a privacy officer approves or halts
// a job.
type decisionFlags struct {
	jobNameFlags
	Reason string `help:"A note for the audit log." placeholder:"TEXT"`
}

// haltCommand implements `choir job halt`.
type haltCommand struct{ decisionFlags }

// Help returns the detailed text for --help.
func (haltCommand) Help() string {
	return `Stops the job after the current round, without publishing a release. Operators cannot continue the
job until an officer approves it. Its earlier releases are kept, but nobody can promote them or roll
back to them.

Example: choir job halt purchase --reason complaint --context olga`
}

// Run halts the job.
func (c *haltCommand) Run(ctx context.Context, t *cli.Terminal) error {
	o, err := client.OpenPolicy(ctx, t, c.ContextFlag, true)
	if err != nil {
		return err
	}
	d := &audit.Decision{Action: audit.DecideHalt, Job: c.Name, Reason: c.Reason}
	if err := o.Decide(ctx, d); err != nil {
		return err
	}
	return c.PrintResult(t, t.Err, map[string]any{"name": c.Name, "halted_by": o.Name},
		"halted job %s; it will start no more rounds", c.Name)
}
