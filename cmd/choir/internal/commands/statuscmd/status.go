// Package statuscmd implements `choir status`, which shows model quality and open alerts. [Command]
// is the entry point.
package statuscmd

import (
	"context"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Command is `choir status`.
type Command struct {
	client.ContextFlag
	cli.OutputFlag
	Check bool `help:"Exit with code 1 if there are any alerts."`
	All   bool `help:"Show all models and alerts, and each model's metrics from all sources."`
}

// Help returns the detailed text for --help.
func (Command) Help() string {
	return `Shows each model's release, its last and next run, its quality beside a baseline, and how
many nodes serve it. The quality comes from the nodes' later rows (live), or else from choir try
(backtest; first release only), or else from validation rows. The command then lists the open
alerts, most severe first, each with a suggested fix, and anything that the coordinators cannot
monitor. An alert clears when its cause is resolved. If there is no leader, only the coordinators
are shown. The JSON output is complete, and includes each model's live metric by day.

Example: choir status --check`
}

// Run shows the overview.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	o, confirmed, err := fetchOverview(ctx, f.Monitoring(), f.Operators())
	if err != nil {
		return err
	}
	if confirmed {
		f.RefreshAddresses(ctx)
	}
	overview.Address(o.Concerns, f.Reader)
	if c.JSON() {
		err = cli.PrintJSON(t.Out, newOverviewView(o, confirmed))
	} else {
		err = printScreen(t.Out, o, confirmed, c.All)
	}
	if err == nil && c.Check && len(o.Concerns) > 0 {
		return cli.ErrSilent
	}
	return err
}

// fetchOverview returns the overview of the federation. If there is no leader, the overview covers
// only the coordinators, and `confirmed` is false.
func fetchOverview(
	ctx context.Context, monitoring choirv1.MonitoringClient, operators choirv1.OperatorsClient,
) (o *choirv1.Overview, confirmed bool, err error) {
	o, err = monitoring.GetOverview(ctx, &choirv1.OverviewRequest{})
	if status.Code(err) == codes.Unavailable {
		s, failed := operators.GetStatus(ctx, &choirv1.StatusRequest{Unconfirmed: true})
		if failed == nil && s.Unconfirmed != "" {
			return overviewWithoutLeader(s), false, nil
		}
		// If the status request succeeded, a leader has been elected in the meantime, so request
		// the overview again.
		if failed == nil {
			o, err = monitoring.GetOverview(ctx, &choirv1.OverviewRequest{})
		}
	}
	return o, err == nil, client.Explain(err)
}

func overviewWithoutLeader(s *choirv1.StatusReply) *choirv1.Overview {
	now := clock.Now()
	others := overview.Messages(overview.CoordinatorAlerts(s.Replicas, now))
	slices.SortStableFunc(others, overview.Compare)
	leader := &choirv1.Concern{Kind: overview.Coordinator, Critical: true,
		Text: "no leader is available, so training has stopped; nodes continue to serve predictions",
		Cure: "make sure that a majority of the coordinators are running and can reach each other; if " +
			"the majority is permanently lost, see " + advice.Choir("cluster restore --help").String()}
	return &choirv1.Overview{Cluster: s.Cluster, TimeMs: now.UnixMilli(),
		Concerns:   append([]*choirv1.Concern{leader}, others...),
		BlindSpots: []string{"models, jobs and nodes, until a leader is available"}}
}
