package jobcmd

import (
	"context"
	"fmt"
	"os"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/present/oversight"
	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// approveCommand is `choir job approve`.
type approveCommand struct {
	decisionFlags
	Until string `help:"The approval's last day in UTC, such as 2027-03-31, or never. Default: a year from today for a recurring job, otherwise the end date that the job has." placeholder:"DAY"`
	Yes   bool   `help:"Do not ask before signing. Without a terminal the command never asks."`

	WithoutUpdate bool `help:"Approve only the job's present terms, and not its pending update."`
}

// Help is the text of --help.
func (approveCommand) Help() string {
	return `Verifies the audit log, prints the job's terms from it, and signs them with your key: purpose,
columns, label, nodes, rounds, recurrence, protection and end date. choir job show prints the same
terms. If operators add rounds, or the end date passes, the job waits for a new approval. Approving
a halted job lets operators continue it. If an update is pending, the command prints what it
changes, and the approval covers it.

Example: choir job approve purchase --until 2027-03-31 --context olga`
}

// Run approves the job.
func (c *approveCommand) Run(ctx context.Context, t *cli.Terminal) error {
	o, err := client.OpenPolicy(ctx, t, c.ContextFlag, true)
	if err != nil {
		return err
	}
	log, err := client.FetchAuditLogFrom(ctx, t, o.Federation)
	if err != nil {
		return err
	}
	terms := oversight.TermsOf(log.Records, c.Name)
	if terms == nil {
		return usererr.WithHint(fmt.Errorf("job %q does not exist", c.Name),
			"choir job list shows the jobs")
	}
	d := &audit.Decision{Action: audit.DecideApprove, Job: c.Name, Terms: terms.Digest(),
		Reason: c.Reason}
	if c.WithoutUpdate {
		terms.Update = nil
	} else if terms.Update != nil {
		d.Terms = terms.Update.Digest()
	}
	if d.Limits, err = c.limits(terms, o.Policy.Protocol, clock.Now()); err != nil {
		return err
	}
	terms.Decide(d)
	fmt.Fprintf(t.Err, "the terms of job %s, from the verified audit log:\n%s", c.Name, terms)
	if terms.Update != nil {
		status, err := o.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: c.Name, Last: 1})
		if err != nil {
			return client.JobError(c.Name, err)
		}
		fmt.Fprintf(t.Err, "all that its pending update changes, as the coordinator tells:\n")
		newUpdateView(status.Update).printChanges(t.Err)
	}
	view.WarnIfWeak(t.Err, terms.Epsilon, terms.Delta)
	// scripts from before this question give no --yes
	if err := cli.Confirm(t, c.Yes || !cli.IsTerminal(os.Stdin), "sign these terms?"); err != nil {
		return err
	}
	if err := o.Decide(ctx, d); err != nil {
		return err
	}
	return c.PrintResult(t, t.Err, map[string]any{"name": c.Name, "approved_by": o.Name,
		"terms": terms},
		"job %s is approved", c.Name)
}

// limits returns the limits of the approval, none if the coordinators could not read them.
func (c *approveCommand) limits(
	terms *oversight.Terms, protocolVersion uint32, now time.Time,
) (audit.Limits, error) {
	if !protocol.ScopedApprovals.In(protocolVersion) {
		if c.Until != "" && c.Until != "never" {
			return audit.Limits{}, usererr.WithHint(
				fmt.Errorf("an end date needs protocol %d", protocol.ScopedApprovals.Version()),
				"upgrade all coordinators, or approve without --until")
		}
		return audit.Limits{}, nil
	}
	limits, today := audit.Limits{Set: true, Added: terms.Added}, dp.DayOf(now).String()
	until := c.Until
	switch {
	case until != "":
	case terms.EveryRounds > 0 || !terms.Complete: // an older job may recur
		until = now.UTC().AddDate(1, 0, 0).Format(time.DateOnly)
	case terms.Until >= today:
		until = terms.Until
	}
	if until == "" || until == "never" {
		return limits, nil
	}
	day, err := time.Parse(time.DateOnly, until)
	if err != nil || until < today {
		return limits, usererr.Usage(fmt.Sprintf("--until is %q, want a day from %s on, or never",
			until, today), "to end an approval now, use choir job halt")
	}
	limits.Until = int64(dp.DayOf(day))
	return limits, nil
}
