package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/runs"
	"choir.example/internal/present/timing"
	"choir.example/internal/reasons"
	"choir.example/internal/rpc/jobwatch"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// showCommand implements `choir job show`.
type showCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name   string  `arg:"" help:"The job's name." identifier:""`
	Runs   *uint32 `help:"Show the last N runs; 0 shows all stored runs, of which a job keeps 1,000. Default: 10 in a table, all in JSON." placeholder:"N"`
	Rounds bool    `help:"Show rounds and timings. Runs are then shown only with --runs."`
	Last   *int    `help:"Like --rounds, but show the last N round attempts; 0 shows all stored attempts. A recurring job stores at least its last 512; earlier ones are in the audit log. Default: 100 in a table, all in JSON." placeholder:"N"`
}

// The numbers of runs and round attempts that the tables show by default.
const (
	defaultTableRuns   = 10
	defaultTableRounds = 100
)

// Help returns the detailed text for --help.
func (showCommand) Help() string { return "Example: choir job show purchase --runs 30" }

// showsRounds reports whether the flags ask for the table of rounds.
func (c *showCommand) showsRounds() bool { return c.Rounds || c.Last != nil }

// maxRuns returns the number of runs to show.
func (c *showCommand) maxRuns() uint32 {
	switch {
	case c.Runs != nil:
		return cmp.Or(*c.Runs, runs.All)
	case c.JSON():
		return runs.All
	case c.showsRounds():
		return 0
	}
	return defaultTableRuns
}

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
	s, err := jobwatch.GetWithRuns(ctx, f.Operators(), c.Name, c.maxAttempts(), c.maxRuns())
	if err != nil {
		return client.JobError(c.Name, err)
	}
	f.RefreshAddresses(ctx)
	v := liveJobView(ctx, f, s)
	if !c.JSON() {
		v.address(s, f.Reader)
	}
	if v.Terms, err = termsOf(s); err != nil {
		return err
	}
	if s.Update != nil {
		v.Update = newUpdateView(s.Update)
		v.Update.Waits = f.Reader.Address(s.Update.Offers, s.Update.Waits)[0]
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, v)
	}
	return c.print(t.Out, &v, s)
}

func (c *showCommand) print(out io.Writer, v *jobView, s *choirv1.JobStatus) error {
	withRounds := c.showsRounds() || v.Runs == nil
	reason := v.Reason
	if !withRounds {
		reason = withoutPooledMetrics(reason, v.why)
	}
	trained := "not trained yet"
	if v.Round > 0 {
		trained = fmt.Sprintf("last trained in round %d", v.Round)
	}
	fmt.Fprintf(out, "%s: %s, %s%s%s\n", v.Name, v.State, trained, parenthesized(reason),
		v.releaseText())
	if err := v.printRuns(out); err != nil {
		return err
	}
	var timings []string
	if withRounds {
		timings = timing.Lines(s)
	}
	if v.Terms != nil {
		fmt.Fprint(out, v.Terms.InForce())
	}
	if v.ApprovedBy != "" {
		fmt.Fprintln(out, "approved by officer", v.ApprovedBy)
	}
	if v.Update != nil {
		fmt.Fprintln(out, "an update is pending:")
		if v.Terms != nil {
			fmt.Fprint(out, oversight.FormatLines(v.Terms.UpdateLines()))
		}
		v.Update.print(out)
	}
	if v.Epsilon > 0 {
		fmt.Fprintln(out, v.epsilonText())
	}
	if v.Plan != nil {
		fmt.Fprintln(out, "settings:", v.Plan)
	}
	for _, line := range slices.Concat(v.Run.text(), v.endText(), v.Standing.Brief(), v.Share.text(),
		timings, v.stepText(), v.stragglersText()) {
		fmt.Fprintln(out, line)
	}
	for _, f := range v.TrainerFailures {
		fmt.Fprintln(out, f)
	}
	for _, n := range v.LeftOut {
		fmt.Fprintf(out, "%s is excluded: %s\n", n.Node, n.Reason)
	}
	if i := slices.IndexFunc(v.Rounds, func(r roundView) bool { return r.Cut > 0 }); i >= 0 {
		fmt.Fprintf(out,
			"compression.range has been too small since round %d: %.3g %% of the updates' coordinates "+
				"were clipped in that round; set a larger range\n",
			v.Rounds[i].Round, 100*v.Rounds[i].Cut)
	}
	if i := slices.IndexFunc(v.Rounds, func(r roundView) bool { return r.Erased > 0 }); i >= 0 {
		fmt.Fprintln(out, v.Rounds[i].zeroedText())
	}
	if !withRounds {
		return nil
	}
	if s.Earlier > 0 {
		fmt.Fprintf(out, "%d earlier round attempts are not shown; use --last 0 to show them\n",
			s.Earlier)
	}
	return v.printRounds(out)
}

// withoutPooledMetrics removes the comparison with the served model from the text of a reason. Its
// pooled metrics differ from the metric within nodes in the table of runs.
func withoutPooledMetrics(text string, why *reasons.Reason) string {
	if !why.Has(reasons.NotBetter) {
		return text
	}
	if why.Is(reasons.NotReleased) {
		return strings.Replace(text, why.String(), "the previous release stays in use", 1)
	}
	for _, part := range why.Args {
		text = withoutPooledMetrics(text, part)
	}
	return text
}

// termsOf reconstructs a job's terms from the audit records in the job's status. It returns nil if
// the status has no such records.
func termsOf(s *choirv1.JobStatus) (*oversight.Terms, error) {
	records, err := (&audit.Bundle{Records: s.TermRecords}).Decoded()
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("terms of job %s: %w", s.Name, err),
			"upgrade choir on this machine")
	}
	return oversight.TermsOf(records, s.Name), nil
}

// printRuns prints a table with one row per run, if there are any.
func (v *jobView) printRuns(out io.Writer) error {
	if v.Runs == nil {
		return nil
	}
	tab := cli.NewTable("RUN", "TIME (UTC)", "ROUNDS", "PARTIES", "VALIDATION", "BASELINE", "OUTCOME",
		"RELEASE", "REASON")
	for _, r := range v.Runs {
		c, name := r.Cells(), fmt.Sprint(r.Number)
		if r.Trial {
			name += " (trial)"
		}
		tab.Add(name, c.Time, c.Rounds, c.Parties, c.Metric+parenthesized(c.Caveat), c.Baseline,
			c.Outcome, c.Release, c.Reason)
	}
	fmt.Fprintln(out)
	err := tab.Print(out, "")
	more := "use --rounds for rounds and timings"
	if v.Runs[0].Number > 1 {
		more += ", or --runs 0 for all stored runs"
	}
	fmt.Fprintf(out, "%s\n\n", more)
	return err
}

// hasMetricsWithinNodes reports whether a round's metrics are means over nodes instead of pooled,
// as in a masked network.
func (r roundView) hasMetricsWithinNodes() bool {
	return r.Metrics.First() != nil && r.Metrics.Examples == 0
}

// printRounds prints a table with one row per attempt. The columns for times, groups and trainer
// metrics appear only if the job has such data.
func (v *jobView) printRounds(out io.Writer) error {
	head := []string{"ROUND", "ATTEMPT", "KIND", "STATE", "INVITED", "ACCEPTED", "REJECTED",
		"POOLED VALIDATION BEFORE"}
	if slices.ContainsFunc(v.Rounds, roundView.hasMetricsWithinNodes) {
		head[len(head)-1] = "VALIDATION BEFORE"
	}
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
