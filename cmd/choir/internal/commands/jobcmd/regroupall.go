package jobcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// regroupAll follows the coordinators' plan. A regrouped job drops out of the plan, so repeating an
// interrupted command regroups only the remaining jobs.
func (c *regroupCommand) regroupAll(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	plan, err := c.fetchPlan(ctx, f.Monitoring())
	for _, j := range plan {
		j.Obstacle = f.Reader.Address(j.Offers, j.Obstacle)[0]
	}
	if err != nil {
		return err
	}
	ready, skipped, approved := printRegroupPlan(t, plan)
	message := "no job needs regrouping"
	if len(ready) > 0 {
		fmt.Fprintf(t.Err, "\n%s\n", regroupWarning)
		if err := cli.Confirm(t, c.Yes, "regroup "+overview.Jobs(ready)+"?"); err != nil {
			return err
		}
		if err := c.regroupJobs(ctx, f.Monitoring(), f.Operators(), ready); err != nil {
			return usererr.WithHint(err,
				"run "+advice.Choir("job regroup --all").In(f.Reader)+" again for the remaining jobs")
		}
		message = overview.Jobs(ready) + " will form new fixed sets of nodes in the next round"
	} else if len(skipped) > 0 {
		message = "nothing has changed"
	}
	err = c.PrintResult(t, t.Err, map[string]any{"action": state.ActionRegroup, "jobs": ready,
		"skipped": skipped, "cancelled_approvals": approved}, "%s", message)
	if err == nil && len(skipped) > 0 {
		return fmt.Errorf("skipped %s; see the fix above", overview.Jobs(skipped))
	}
	return err
}

func (c *regroupCommand) fetchPlan(
	ctx context.Context, monitoring choirv1.MonitoringClient,
) ([]*choirv1.RegroupJob, error) {
	o, err := monitoring.GetOverview(ctx, &choirv1.OverviewRequest{})
	for _, j := range o.GetRegroupPlan().GetJobs() {
		if c.Offline && j.OnlyOffline {
			j.Obstacle = ""
		}
	}
	return o.GetRegroupPlan().GetJobs(), client.Explain(err)
}

// printRegroupPlan returns the jobs to regroup, those to skip, and those that lose an approval.
func printRegroupPlan(
	t *cli.Terminal, plan []*choirv1.RegroupJob,
) (ready, skipped, approved []string) {
	ready, skipped, approved = []string{}, []string{}, []string{}
	byText := map[string][]string{}
	for _, j := range plan {
		text := "\n  " + j.Reason
		if j.Obstacle != "" {
			skipped, text = append(skipped, j.Name), " (skipped)"+text+"\n  fix: "+j.Obstacle
		} else {
			ready = append(ready, j.Name)
			if j.CancelsApproval {
				approved = append(approved, j.Name)
			}
		}
		byText[text] = append(byText[text], j.Name)
	}
	for _, text := range slices.Sorted(maps.Keys(byText)) {
		fmt.Fprintln(t.Err, overview.Jobs(byText[text])+text)
	}
	if len(approved) > 0 {
		fmt.Fprintf(t.Err, "This cancels the approval of %s; an officer can renew it with choir job "+
			"approve NAME.\n", overview.Jobs(approved))
	}
	return ready, skipped, approved
}

// regroupJobs regroups those confirmed jobs that still need it, since a prompt can stay open for
// long. It makes two passes: a job that has missed an earlier regrouping first adopts its table's
// sets, which may be outdated too.
func (c *regroupCommand) regroupJobs(
	ctx context.Context, monitoring choirv1.MonitoringClient, operators choirv1.OperatorsClient,
	confirmed []string,
) error {
	for pass := range 2 {
		plan, err := c.fetchPlan(ctx, monitoring)
		if err != nil {
			return err
		}
		for _, j := range plan {
			switch {
			case !slices.Contains(confirmed, j.Name):
			case j.Obstacle == "":
				_, err = operators.ControlJob(ctx,
					&choirv1.ControlJobRequest{Name: j.Name, Action: state.ActionRegroup})
				if err != nil {
					return client.JobError(j.Name, err)
				}
			case pass == 0:
				return fmt.Errorf("regroup job %s: %s", j.Name, j.Reason)
			}
		}
	}
	return nil
}
