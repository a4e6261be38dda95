package jobcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// submitCommand implements `choir job submit`.
type submitCommand struct {
	client.ContextFlag
	cli.OutputFlag
	jobfile.Overrides
	jobfile.UnmaskFlag
	jobfile.AsIsFlag
	File string `arg:"" help:"A YAML job file or experiment file." type:"path"`
}

// Help returns the detailed text for --help.
func (submitCommand) Help() string {
	return `See deploy/local/job.yaml for an example, and docs/reference/configuration.md for all keys. Paths in
a job file are relative to the file.

A new job uses secure aggregation unless its file says privacy: {updates: plain}. If that is
impossible, the job is refused. Private jobs, devices and experiments are plain by default.

If the job sets none of the keys architecture, local and strategy, choir chooses settings that suit
its schema. If such a job does not set rounds either, it trains until the model stops improving and
releases the best round's model. The command prints the chosen settings, and the job keeps them.

You can also submit an experiment file, as used by choir simulate run. The job uses the experiment's
rounds, its first seed, cohort.nodes as goal, fleet.least as minimum_cohort, fleet.over_selection,
and the sections from architecture to privacy. Nodes train and evaluate on their own data; use
--schema to describe its columns.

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
	req.Unmask = c.Unmask
	req.AsIs = c.AsIs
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
		fmt.Fprintln(t.Err, "choir: the job's settings, including defaults, are", plan)
	} else if note := req.CompressionNote(); note != "" {
		fmt.Fprintln(t.Err, "choir:", note)
	}
	atMost := ""
	if spec.MinGainPpm > 0 {
		atMost = "at most "
	}
	_, err = fmt.Fprintf(t.Out,
		"submitted job %s with %s%s; follow it with choir job watch %s\n",
		spec.Name, atMost, format.Count(spec.Rounds, "round"), spec.Name)
	return err
}
