package coordinator

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/monitor"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// callerExpiryNotice is how far in advance users are alerted that their own certificate will
// expire.
const callerExpiryNotice = 30 * 24 * time.Hour

// monitoringService reports the health of the federation and its models to users.
type monitoringService struct {
	choirv1.UnimplementedMonitoringServer
	*Coordinator
}

// GetOverview implements choirv1.MonitoringServer.
func (c monitoringService) GetOverview(
	ctx context.Context, _ *choirv1.OverviewRequest,
) (*choirv1.Overview, error) {
	out, who := c.overview(ctx, c.replica.State()), caller(ctx)
	out.Concerns = append(out.Concerns, overview.Messages(overview.CertificateAlert(
		fmt.Sprintf("your certificate (%s %s)", who.Role, who.Name), who.Certificate.NotAfter,
		c.deps.Now(), callerExpiryNotice,
		advice.Choir("credential create ROLE --renew --root-key FILE", who.Role)))...)
	slices.SortStableFunc(out.Concerns, overview.Compare)
	return out, nil
}

// overview returns the metrics of the models and the current alerts.
func (c *Coordinator) overview(ctx context.Context, s *state.State) *choirv1.Overview {
	return c.assess(ctx, s).Overview
}

// assess queries all coordinators and returns a health report for the federation. The report
// contains the overview, and each node's health and alerts.
func (c *Coordinator) assess(ctx context.Context, s *state.State) *monitor.Report {
	report := monitor.Assess(c.facts(ctx, s))
	report.Overview.Devices, report.Overview.DevicesOnline = c.countDevices(ctx, s)
	return report
}

func (c *Coordinator) facts(ctx context.Context, s *state.State) monitor.Facts {
	facts := monitor.Facts{State: s, Started: c.started, Assessments: c.assessments,
		WhyWaits: func(j *state.Job) string {
			return reasonpb.Of(c.statuses(ctx, s, j)[0]).Cause()
		}}
	var wg sync.WaitGroup
	wg.Go(func() { facts.Replicas = c.replicaStatuses(ctx, s) })
	wg.Go(func() { facts.Dates = c.timeline.Dates(s) })
	wg.Go(func() { facts.Outlooks = c.outlooks(ctx, s) })
	facts.Nodes = c.nodeFacts(ctx, s)
	wg.Wait()
	statuses := make([]*choirv1.NodeStatus, len(facts.Nodes))
	for i, n := range facts.Nodes {
		statuses[i] = n.NodeStatus
	}
	untrained := c.neverTrained(s, statuses)
	for i, n := range facts.Nodes {
		facts.Nodes[i].NeverTrained = untrained[n.Name]
	}
	facts.Now = c.deps.Now()
	return facts
}

// nodeFacts returns the status and the latest health report (Condition) of each node that is not
// revoked.
func (c *Coordinator) nodeFacts(ctx context.Context, s *state.State) (nodes []monitor.Node) {
	fleet := c.presence.Fleet(ctx, s)
	names := slices.DeleteFunc(s.NodeNames(), func(n string) bool { return s.Nodes[n].Revoked })
	var statuses []*choirv1.NodeStatus
	var wg sync.WaitGroup
	wg.Go(func() { statuses = c.describeNodes(s, fleet, names, modelNames(s)) })
	conditions := c.presence.Conditions(ctx, s, fleet)
	for _, name := range names {
		nodes = append(nodes, monitor.Node{Condition: conditions[name].Decode()})
	}
	wg.Wait()
	for i := range nodes {
		nodes[i].NodeStatus = statuses[i]
	}
	return nodes
}

// outlooks returns, for each running job, when it trains next and what prevents it from training
// (see rounds.Outlook). It queries all coordinators once per job.
func (c *Coordinator) outlooks(ctx context.Context, s *state.State) map[string]rounds.Outlook {
	all := map[string]rounds.Outlook{}
	for name, j := range s.Jobs {
		if j.State == state.JobRunning && !j.IsQuery() {
			all[name] = c.rounds.Outlook(ctx, s, j)
		} else if j.State == state.JobPaused && len(j.Fixed) > 0 {
			all[name] = rounds.Outlook{Membership: c.rounds.Outlook(ctx, s, j).Membership}
		}
	}
	return all
}

// neverTrained returns the nodes that have missed every training round since they enrolled. Finding
// them requires reading the audit log. To avoid that cost, neverTrained returns nil unless some
// node is offline and has never trained.
func (c *Coordinator) neverTrained(s *state.State, nodes []*choirv1.NodeStatus) map[string]bool {
	suspect := func(n *choirv1.NodeStatus) bool { return n.Spent == 0 && !n.Present && !n.Resting }
	if !slices.ContainsFunc(nodes, suspect) {
		return nil
	}
	took, could, err := c.participation.Counts(s)
	if err != nil {
		c.deps.Log.Warn("cannot count the nodes' training rounds", "error", err)
	}
	found := map[string]bool{}
	for name, n := range could {
		found[name] = n > 0 && took[name] == 0
	}
	return found
}
