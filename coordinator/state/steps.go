package state

import (
	"fmt"

	"choir.example/internal/leaf/steps"
	choirv1 "choir.example/proto/choir/v1"
)

// moveSteps gives a job the steps of the adaptive codec that a closing round has chosen. Whatever
// the leader proposes, they move by a bounded factor. Only a masked round may take them away.
func (j *Job) moveSteps(r *Round, next []int32) error {
	switch {
	case r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN && len(next) > 0:
		return fmt.Errorf("%w: steps after a %v round", ErrFormat, r.Kind)
	case r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN:
	case r.Masks != nil && len(next) == 0:
		j.Steps = nil
	default:
		if err := steps.Check(r.Steps, next); err != nil {
			return fmt.Errorf("%w: %v", ErrFormat, err)
		}
		j.Steps = next
	}
	return nil
}
