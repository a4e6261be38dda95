package coordinator

import (
	"context"

	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// monitoringService tells people how the federation does.
type monitoringService struct {
	choirv1.UnimplementedMonitoringServer
	*Coordinator
}

// GetOverview implements choirv1.MonitoringServer.
func (c monitoringService) GetOverview(
	ctx context.Context, _ *choirv1.OverviewRequest,
) (*choirv1.Overview, error) {
	return c.overview(ctx, c.replica.State()), nil
}

// overview describes the models.
func (c *Coordinator) overview(_ context.Context, s *state.State) *choirv1.Overview {
	out := &choirv1.Overview{Cluster: s.Cluster, TimeMs: c.deps.Now().UnixMilli()}
	for _, model := range modelNames(s) {
		if r, ok := s.Newest(model); ok {
			out.Models = append(out.Models, &choirv1.ModelOverview{Model: model, Release: r.Version,
				ReleasedMs: r.Time, Canary: r.IsCanary(), Job: r.Job})
		}
	}
	return out
}
