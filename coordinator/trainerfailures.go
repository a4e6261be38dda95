package coordinator

import (
	"context"

	"choir.example/coordinator/internal/monitor"
	"choir.example/coordinator/state"
	"choir.example/internal/job/capability"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// trainerFailures returns the last lines that nodes have shared of a job's trainers. They may hold
// rows, so only operators get them, and nobody once an officer forbids figures.
func (c operatorsService) trainerFailures(
	ctx context.Context, s *state.State, j *state.Job,
) []*choirv1.TrainerFailure {
	if !j.Declared().Family.Has(capability.Trainer) || caller(ctx).Role != seal.RoleOperator ||
		monitor.WhyNoMetrics(s) != "" {
		return nil
	}
	return c.presence.TrainerFailures(ctx, s, j.Name)
}
