package jobcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/present/runs"
	"choir.example/internal/present/timing"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// listCommand implements `choir job list`.
type listCommand struct{ client.ListFlags }

// Help returns the detailed text for --help.
func (listCommand) Help() string { return "Example: choir job list" }

// jobRow is a job as choir job list shows it.
type jobRow struct {
	Name    string `json:"name"`
	State   string `json:"state"`
	Reason  string `json:"reason,omitempty"`
	Round   uint64 `json:"round"`
	Release uint64 `json:"release"`
	Held    uint64 `json:"held,omitempty"` // version of the last release, if the release gate holds it

	// Usage is the duration and network traffic of the job's current or last run. It is nil if they
	// were not measured.
	Usage *timing.Usage `json:"usage,omitempty"`

	run string
}

// latestRunText returns the number of a job's latest run, with its progress if it has not ended.
func latestRunText(j *choirv1.JobStatus) string {
	if len(j.Runs) == 0 { // no run has been recorded
		return fmt.Sprint("round ", j.Round)
	}
	r := runs.Of(j.Runs)[0]
	if r.Planned == 0 {
		return fmt.Sprint(r.Number)
	}
	return fmt.Sprintf("%d (%s rounds)", r.Number, r.Cells().Rounds)
}

// Run lists jobs.
func (c *listCommand) Run(ctx context.Context, t *cli.Terminal) error {
	_, err := client.Listing[*choirv1.JobStatus, jobRow]{
		Key: "jobs", EmptyText: "no jobs", Get: (*client.Federation).Jobs,
		Row: func(j *choirv1.JobStatus) jobRow {
			return jobRow{j.Name, j.State, reasonpb.Of(j).String(), j.Round, j.Release, j.Held,
				timing.UsageOf(j.Usage), latestRunText(j)}
		},
		Head: []string{"JOB", "STATE", "RUN", "RELEASE", "STARTED", "DURATION", "UP", "DOWN",
			"REASON"},
		Cells: func(j jobRow) []any {
			started, took, up, down := j.Usage.Cells()
			return []any{j.Name, j.State, j.run, j.Release, started, took, up, down, j.Reason}
		},
	}.Print(ctx, t, c.ListFlags)
	return err
}
