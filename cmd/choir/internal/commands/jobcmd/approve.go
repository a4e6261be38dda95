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
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// approveCommand implements `choir job approve`.
type approveCommand struct {
	decisionFlags
	Until string `help:"Last day on which the approval is valid, in UTC, such as 2027-03-31, or never. Default: one year from today for a recurring job, otherwise the job's existing end date." placeholder:"DAY"`
	Yes   bool   `help:"Do not ask for confirmation before signing. Without a terminal, the command never asks."`

	WithoutUpdate bool `help:"Approve only the job's current terms, not its pending update."`
}

// Help returns the detailed text for --help.
func (approveCommand) Help() string {
	return `Verifies the audit log, prints the job terms recorded in it, and signs them with your key. The terms
are the purpose, columns, label, nodes, rounds, recurrence, privacy protection and end date; choir
job show also prints them. If operators add rounds, or the end date passes, the job waits for a new
approval. Approving a halted job lets operators continue it. If a job update is pending, the command
prints its changes, and the approval includes them.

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
			"run choir job list to see the jobs")
	}
	d := &audit.Decision{Action: audit.DecideApprove, Job: c.Name, Terms: terms.Digest(),
		Reason: c.Reason}
	if c.WithoutUpdate {
		terms.Update = nil
	} else if terms.Update != nil {
		d.Terms = terms.Update.Digest()
	}
	if d.Limits, err = c.limits(terms, clock.Now()); err != nil {
		return err
	}
	terms.Decide(d)
	fmt.Fprintf(t.Err, "terms of job %s, from the verified audit log:\n%s", c.Name, terms)
	for _, r := range audit.HeldSinceApproval(log.Records, c.Name) {
		fmt.Fprintf(t.Err, "the approval also lets an operator publish the held release %d of %s\n",
			r.Version, r.Model)
	}
	if terms.Update != nil {
		status, err := o.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: c.Name, Last: 1})
		if err != nil {
			return client.JobError(c.Name, err)
		}
		fmt.Fprintf(t.Err, "all changes in the pending update, as reported by the coordinator:\n")
		newUpdateView(status.Update).printChanges(t.Err)
	}
	view.WarnIfWeak(t.Err, terms.Epsilon, terms.Delta)
	// If standard input is not a terminal, approve without asking. Older scripts do not pass --yes,
	// and must keep working.
	if err := cli.Confirm(t, c.Yes || !cli.IsTerminal(os.Stdin), "sign these terms?"); err != nil {
		return err
	}
	if err := o.Decide(ctx, d); err != nil {
		return err
	}
	return c.PrintResult(t, t.Err, map[string]any{"name": c.Name, "approved_by": o.Name,
		"terms": terms},
		"approved job %s", c.Name)
}

// limits returns the two limits of an officer's approval: its expiry date, and how many
// operator-added rounds it covers.
func (c *approveCommand) limits(terms *oversight.Terms, now time.Time) (audit.Limits, error) {
	limits, today := audit.Limits{Set: true, Added: terms.Added}, dp.DayOf(now).String()
	until := c.Until
	switch {
	case until != "":
	// The terms of a job submitted by an older version are incomplete and do not show whether the
	// job recurs. Treat such a job as recurring.
	case terms.EveryRounds > 0 || !terms.Complete:
		until = now.UTC().AddDate(1, 0, 0).Format(time.DateOnly)
	case terms.Until >= today:
		until = terms.Until
	}
	if until == "" || until == "never" {
		return limits, nil
	}
	day, err := time.Parse(time.DateOnly, until)
	if err != nil || until < today {
		return limits, usererr.Usage(fmt.Sprintf("--until is %q; expected a date on or after %s, "+
			"or never",
			until, today), "to end an approval now, use choir job halt")
	}
	limits.Until = int64(dp.DayOf(day))
	return limits, nil
}
