package jobcmd

import (
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/privacy/audit"
)

// decisionFlags has the arguments of an officer's commands about a job.
type decisionFlags struct {
	jobNameFlags
	Reason string `help:"A note for the audit log." placeholder:"TEXT"`
}

// haltCommand is `choir job halt`.
type haltCommand struct{ decisionFlags }

// Help is the text of --help.
func (haltCommand) Help() string {
	return `Stops the job after the current round, without a release. Operators cannot continue it
until an officer approves it. Its earlier releases stay, but nobody can promote them or roll back
to them.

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
		"job %s is halted and opens no further round", c.Name)
}
