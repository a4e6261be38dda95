package jobcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// submitCommand is `choir job submit`.
type submitCommand struct {
	client.ContextFlag
	cli.OutputFlag
	jobfile.Overrides
	File string `arg:"" help:"A job's YAML file, or an experiment's." type:"path"`
}

// Help is the text of --help.
func (submitCommand) Help() string {
	return `deploy/local/job.yaml is an example, and docs/reference/configuration.md explains all keys.
Paths in a job file are relative to the file.

A job that names none of architecture, local and strategy gets settings that suit its schema.
Without rounds it trains until it stops improving, and releases its best round. The command prints
what it chose, and the job keeps that. If the federation has older nodes or coordinators, the job
gets the earlier defaults.

You can also submit an experiment's file, which choir simulate run tries out. The job takes its
rounds, its first seed, cohort.nodes as goal, fleet.least as minimum_cohort, fleet.over_selection,
and the sections from architecture to privacy. Nodes use their own data and evaluation; --schema
says what the columns mean.

Example: choir job submit job.yaml`
}

// Run submits a job.
func (c *submitCommand) Run(ctx context.Context, t *cli.Terminal) error {
	req, err := jobfile.ReadContext(ctx, c.File, c.Overrides, t.Err)
	if err != nil {
		return err
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	if err := req.Submit(ctx, f, t.Err); err != nil {
		return err
	}
	spec := req.Spec
	plan := newPlanView(&choirv1.JobStatus{Algorithm: spec.Algorithm, LastRound: spec.Rounds,
		Patience: spec.Patience, MinGainPpm: spec.MinGainPpm, ReleasesBest: jobspec.ReleasesBest(spec),
		Personalise: spec.Personalise})
	if c.JSON() {
		return cli.PrintJSON(t.Out, map[string]any{"name": spec.Name, "plan": plan})
	}
	if req.Resolved {
		fmt.Fprintln(t.Err, "choir: with defaults, the job's settings are", plan)
	} else if note := req.CompressionNote(); note != "" {
		fmt.Fprintln(t.Err, "choir:", note)
	}
	atMost := ""
	if spec.MinGainPpm > 0 {
		atMost = "at most "
	}
	_, err = fmt.Fprintf(t.Out,
		"job %s is submitted with %s%d rounds; follow it with choir job watch %s\n",
		spec.Name, atMost, spec.Rounds, spec.Name)
	return err
}
