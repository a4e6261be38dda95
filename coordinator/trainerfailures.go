package coordinator

import (
	"context"

	"choir.example/coordinator/internal/monitor"
	"choir.example/internal/job/capability"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// trainerFailures returns the last output lines of a job's failed trainers, as shared by the nodes.
// The lines may contain row data, so only operators receive them. Nobody receives them if an
// officer's policy forbids sharing metrics.
func (c operatorsService) trainerFailures(
	ctx context.Context, s *state.State, j *state.Job,
) []*choirv1.TrainerFailure {
	if !j.Declared().Family.Has(capability.Trainer) || caller(ctx).Role != seal.RoleOperator ||
		monitor.WhyNoMetrics(s) != "" {
		return nil
	}
	return c.presence.TrainerFailures(ctx, s, j.Name)
}
