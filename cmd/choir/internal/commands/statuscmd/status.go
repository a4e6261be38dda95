// Package statuscmd is `choir status`: how the models do, and what needs a person.
package statuscmd

import (
	"context"
	"errors"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/present/overview"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Command is `choir status`.
type Command struct {
	client.ContextFlag
	cli.OutputFlag
	Check bool `help:"Exit with 1 if there is any concern."`
	All   bool `help:"Show all models and concerns, not only a screen of them."`
}

// Help is the text of --help.
func (Command) Help() string {
	return `Shows each model's release, its runs, the metric that the release promised, the same metric
on the nodes' newer rows, and how many nodes serve it. Then come the concerns, worst first, each
with its cure, and what the coordinators cannot see. A concern ends when its cause does. Without a
leader it shows only the coordinators. JSON has everything, with each model's curve.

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

// fetchOverview returns the overview, or one of the coordinators alone if no leader confirms any.
func fetchOverview(
	ctx context.Context, monitoring choirv1.MonitoringClient, operators choirv1.OperatorsClient,
) (o *choirv1.Overview, confirmed bool, err error) {
	o, err = monitoring.GetOverview(ctx, &choirv1.OverviewRequest{})
	switch status.Code(err) {
	case codes.Unimplemented:
		return nil, false, usererr.WithHint(errors.New("the coordinator is too old for choir status"),
			"upgrade the coordinators; until then see choir cluster status, choir cluster nodes and "+
				"choir job list")
	case codes.Unavailable:
		s, failed := operators.GetStatus(ctx, &choirv1.StatusRequest{Unconfirmed: true})
		if failed == nil && s.Unconfirmed != "" {
			return overviewWithoutLeader(s), false, nil
		}
		if failed == nil { // an election has just ended
			o, err = monitoring.GetOverview(ctx, &choirv1.OverviewRequest{})
		}
	}
	return o, err == nil, client.Explain(err)
}

func overviewWithoutLeader(s *choirv1.StatusReply) *choirv1.Overview {
	now := clock.Now()
	others := overview.CoordinatorAlerts(s.Replicas, now)
	slices.SortStableFunc(others, overview.Compare)
	leader := &choirv1.Concern{Kind: overview.Coordinator, Critical: true,
		Text: "no leader answers, so nothing trains; nodes go on predicting",
		Cure: "a majority of the coordinators must run and reach each other; if it is lost for good, " +
			"see choir cluster restore --help"}
	return &choirv1.Overview{Cluster: s.Cluster, TimeMs: now.UnixMilli(),
		Concerns:   append([]*choirv1.Concern{leader}, others...),
		BlindSpots: []string{"models, jobs and nodes, until a leader answers"}}
}
