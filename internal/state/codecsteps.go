package state

import (
	"fmt"
	"slices"

	"choir.example/internal/encoding/intcodec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// stepsFor returns the step sizes of the quantisation grid for a round that is opening.
//
// It returns nil for the first training round of a masked run, so that this round uses an exact
// encoding whose sum cannot overflow. The magnitude of the updates is still unknown at that point,
// so any step sizes would be a guess. An overflow in the first round would leave the run without a
// model to release.
func (j *Job) stepsFor(r *Round) []int32 {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Masks != nil && !j.Unevaluated {
		return nil
	}
	return j.Steps
}

// failed reports whether the masked sum of any group failed its integrity check, which suggests
// that a node sent incorrect masks.
//
// After such a failure, the next round must not use adaptive quantisation. With adaptive
// quantisation, the sum is computed with a small modulus and can overflow. Incorrect masks would be
// mistaken for an overflow, which would make the whole round void.
func (m *Masks) failed() bool {
	return slices.ContainsFunc(m.Groups, func(g Group) bool { return g.Failed })
}

// updateSteps stores the quantisation step sizes for the job's next training round. The leader
// proposes these sizes (`next`) when it closes round r. They are rejected if they differ from the
// sizes used in r by more than a fixed factor. Only a masked round may clear the sizes.
func (j *Job) updateSteps(r *Round, next []int32) error {
	switch {
	case r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN && len(next) > 0:
		return fmt.Errorf("%w: a %v round cannot set quantisation step sizes; only a training round can",
			ErrFormat, r.Kind)
	case r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN:
	case r.Masks != nil && (len(next) == 0 || r.Masks.Repeats || r.Masks.failed()):
		j.Steps = nil
	default:
		if err := intcodec.CheckStep(r.Steps, next); err != nil {
			return fmt.Errorf("%w: %v", ErrFormat, err)
		}
		j.Steps = next
	}
	return nil
}

// recordSteps adds the quantisation step sizes of a newly opened round to the audit log. It does
// nothing if the round has no step sizes.
func (t *transition) recordSteps(j *Job, r *Round) {
	if len(r.Steps) == 0 {
		return
	}
	record := &audit.RoundSteps{Job: j.Name, Round: r.Number, Attempt: r.Attempt}
	for _, step := range r.Steps {
		record.Steps = append(record.Steps, int64(step))
	}
	t.record(record)
}
