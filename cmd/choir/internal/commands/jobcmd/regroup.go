package jobcmd

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// regroupWarning describes the privacy cost of regrouping. The command always prints it, even with
// --yes.
const regroupWarning = `Sums over the old sets can be subtracted from sums over the new sets. Coordinators can then compute
the exact label totals, evaluations and statistics of any node that has left or joined a set. The
same applies to that node's tree histograms and recommender item counts, which can reveal individual
rows. Anyone who reads the audit log can compute some of this too. Regrouping cannot be undone.
An unmasked report is a sum over a single node, so it can be subtracted in the same way. Nodes that
have never sent an unmasked report therefore get a set only if there are enough such nodes to hide
each other. Until then, their rows are excluded from evaluations, statistics and trees.
A job's next round forms its sets, so this also covers nodes that join or leave until then.
Regrouping also cancels an officer's approval: a job that requires approval waits for a new one.`

// regroupCommand implements `choir job regroup`.
type regroupCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Name    string `arg:"" optional:"" help:"The job's name." identifier:""`
	All     bool   `help:"Regroup all running or paused jobs that need it."`
	Offline bool   `name:"even-if-offline" help:"With --all: do not wait for offline members, which may then lose their set."`
	Yes     bool   `help:"Do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (regroupCommand) Help() string {
	return `A job with secure aggregation sums evaluations and statistics only over fixed sets of nodes. A set
is counted only while all its members participate. Use --all after a party has joined, has been
revoked or was restored from a backup. From the next round on, nodes in incomplete sets and nodes
without a set form new sets or join a complete set.

--all skips a job, and exits with status 1, if a member is only offline or too few parties are left.
Name a job to regroup it regardless, or to confirm an update that enables secure aggregation.

` + regroupWarning + `

Example: choir job regroup --all`
}

// Run asks for confirmation, and then makes the job form new fixed sets of nodes in its next round.
func (c *regroupCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.All == (c.Name != "") {
		return usererr.Usage("expected either a job's name or --all",
			"run choir job regroup --all to regroup the jobs that need it")
	}
	if c.All {
		return c.regroupAll(ctx, t)
	}
	fmt.Fprintln(t.Err, regroupWarning)
	if err := cli.Confirm(t, c.Yes, "regroup job "+c.Name+"?"); err != nil {
		return err
	}
	return jobNameFlags{c.ContextFlag, c.OutputFlag, c.Name}.control(ctx, t,
		&choirv1.ControlJobRequest{Action: state.ActionRegroup},
		"will form new fixed sets of nodes in its next round")
}
