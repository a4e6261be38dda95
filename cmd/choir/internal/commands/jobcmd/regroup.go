package jobcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/coordinator/state"
)

// regroupWarning is the price of a regrouping. The command prints it, also with --yes.
const regroupWarning = `Sums over the old sets and the new ones can be subtracted. Coordinators can then work out, exactly,
the label totals, evaluations and statistics of a node that has left or joined a set. The same holds
for its histograms of trees and a recommender's item counts, which can show single rows. Readers of
the audit log can work out some of this. It cannot be undone.
Plain reports count as sums over single nodes. So nodes that have sent none get a set only if they
are enough to hide each other; until then their rows are in no evaluation, statistics or tree.
A regrouping also ends an officer's approval: a job that needs one waits for a new one.`

// regroupCommand is `choir job regroup`.
type regroupCommand struct {
	jobNameFlags
	Yes bool `help:"Do not ask for confirmation."`
}

// Help is the text of --help.
func (regroupCommand) Help() string {
	return `A masked job sums evaluations and statistics only over fixed sets of nodes. A set counts only while
all its members take part. Regroup the job if a member has moved, or is gone for good. From the next
round on, the nodes of incomplete sets and nodes without a set get new ones, or join a whole set.
An update that switches a job to masks waits for this command, too.

` + regroupWarning + `

Example: choir job regroup purchase --yes`
}

// Run regroups the job.
func (c *regroupCommand) Run(ctx context.Context, t *cli.Terminal) error {
	fmt.Fprintln(t.Err, regroupWarning)
	if err := cli.Confirm(t, c.Yes, "regroup job "+c.Name+"?"); err != nil {
		return err
	}
	return c.control(ctx, t, state.ActionRegroup, 0, "forms new sets in its next round")
}
