package jobcmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/timing"
	"choir.example/internal/rpc/jobwatch"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// showCommand implements `choir job show`.
type showCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name string `arg:"" help:"The job's name." identifier:""`
	Last *int   `help:"Show only the last N round attempts; 0 shows all stored attempts. A recurring job stores at least its last 512; earlier ones are in the audit log. Default: 100 in a table, all in JSON." placeholder:"N"`
}

// defaultTableRounds is the number of round attempts that the table shows by default.
const defaultTableRounds = 100

// Help returns the detailed text for --help.
func (showCommand) Help() string { return "Example: choir job show purchase --last 10" }

// maxAttempts returns the number of round attempts to show; 0 means all.
func (c *showCommand) maxAttempts() int {
	switch {
	case c.Last != nil:
		return *c.Last
	case c.JSON():
		return 0
	}
	return defaultTableRounds
}

// Run shows a job.
func (c *showCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.maxAttempts() < 0 {
		return usererr.Usage(fmt.Sprintf("--last is %d; expected 0 or more", c.maxAttempts()), "")
	}
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	s, err := jobwatch.Get(ctx, f.Operators(), c.Name, c.maxAttempts())
	if err != nil {
		return client.JobError(c.Name, err)
	}
	f.RefreshAddresses(ctx)
	v := liveJobView(ctx, f, s)
	if v.Terms, err = termsOf(s); err != nil {
		return err
	}
	if s.Update != nil {
		v.Update = newUpdateView(s.Update)
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, v)
	}
	fmt.Fprintf(t.Out, "%s: %s, last trained in round %d%s%s\n", v.Name, v.State, v.Round,
		parenthesized(v.Reason), v.releaseText())
	if v.Terms != nil {
		fmt.Fprint(t.Out, v.Terms)
	} else if s.Terms != "" { // older coordinators send at most a text summary of the terms
		fmt.Fprintln(t.Out, s.Terms)
	}
	if v.ApprovedBy != "" {
		fmt.Fprintln(t.Out, "approved by officer", v.ApprovedBy)
	}
	if v.Update != nil {
		fmt.Fprintln(t.Out, "an update is pending:")
		v.Update.print(t.Out)
	}
	if v.Epsilon > 0 {
		fmt.Fprintln(t.Out, v.epsilonText())
	}
	if v.Plan != nil {
		fmt.Fprintln(t.Out, "settings:", v.Plan)
	}
	for _, line := range slices.Concat(v.Run.text(), v.endText(), v.Standing.Brief(), v.Share.text(),
		timing.Lines(s), v.stepText(), v.stragglersText()) {
		fmt.Fprintln(t.Out, line)
	}
	for _, f := range v.TrainerFailures {
		fmt.Fprintln(t.Out, f)
	}
	for _, n := range v.LeftOut {
		fmt.Fprintf(t.Out, "%s is excluded: %s\n", n.Node, n.Reason)
	}
	if i := slices.IndexFunc(v.Rounds, func(r roundView) bool { return r.Cut > 0 }); i >= 0 {
		fmt.Fprintf(t.Out,
			"compression.range has been too small since round %d: %.3g %% of the updates' coordinates "+
				"were clipped in that round; set a larger range\n",
			v.Rounds[i].Round, 100*v.Rounds[i].Cut)
	}
	if i := slices.IndexFunc(v.Rounds, func(r roundView) bool { return r.Erased > 0 }); i >= 0 {
		fmt.Fprintln(t.Out, v.Rounds[i].zeroedText())
	}
	if s.Earlier > 0 {
		fmt.Fprintf(t.Out, "%d earlier round attempts are not shown; use --last 0 to show them\n",
			s.Earlier)
	}
	return v.printRounds(t.Out)
}

// termsOf reconstructs a job's terms from the audit records in the job's status. It returns nil if
// the coordinator is too old to send those records.
func termsOf(s *choirv1.JobStatus) (*oversight.Terms, error) {
	records, err := (&audit.Bundle{Records: s.TermRecords}).Decoded()
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("terms of job %s: %w", s.Name, err),
			"upgrade choir on this machine")
	}
	return oversight.TermsOf(records, s.Name), nil
}

// printRounds prints a table with one row per attempt. The columns for times, groups and trainer
// metrics appear only if the job has such data.
func (v *jobView) printRounds(out io.Writer) error {
	head := []string{"ROUND", "ATTEMPT", "KIND", "STATE", "INVITED", "ACCEPTED", "REJECTED",
		"POOLED VALIDATION BEFORE"}
	timed := slices.ContainsFunc(v.Rounds, func(r roundView) bool { return r.Time != nil })
	if timed {
		head = append(head, "TIME", "NODE TIME", "WAITED FOR")
	}
	masked := slices.ContainsFunc(v.Rounds, func(r roundView) bool { return r.Masking != nil })
	if masked {
		head = append(head, "GROUPS")
	}
	own := slices.ContainsFunc(v.Rounds, func(r roundView) bool { return r.Metrics.Reported != nil })
	if own {
		head = append(head, "TRAINERS")
	}
	tab := cli.NewTable(append(head, "REASON")...)
	for _, r := range v.Rounds {
		before := ""
		if f := r.Metrics.First(); f != nil {
			before = f.Title + " " + metricfmt.Text(f)
		}
		row := []any{r.Round, r.Attempt, r.Kind, r.Masking.State(r.State), r.Invited, r.Accepted,
			r.Rejected, before}
		if timed {
			took, nodes, straggler := r.Time.Cells()
			row = append(row, took, nodes, straggler)
		}
		if masked {
			row = append(row, r.Masking.Summary())
		}
		if own {
			row = append(row, r.Metrics.OfTrainers())
		}
		tab.Add(append(row, r.Reason)...)
	}
	return tab.Print(out, "no rounds yet")
}
