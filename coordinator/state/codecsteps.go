package state

import (
	"fmt"
	"slices"

	"choir.example/internal/encoding/intcodec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// stepsFor returns the steps of a round that opens. A masked run begins with an exact round: its
// updates may be of any size, and a wrap would leave it no model to release.
func (j *Job) stepsFor(r *Round) []int32 {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Masks != nil && !j.Unjudged {
		return nil
	}
	return j.Steps
}

// failed reports whether a group's sum failed its check. In a narrow ring its wrong masks would
// pass for a wrap, and void the next round.
func (m *Masks) failed() bool {
	return slices.ContainsFunc(m.Groups, func(g Group) bool { return g.Failed })
}

// updateSteps gives a job the steps of the adaptive codec that a closing round has chosen. Whatever
// the leader proposes, they move by a bounded factor. Only a masked round may take them away.
func (j *Job) updateSteps(r *Round, next []int32) error {
	switch {
	case r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN && len(next) > 0:
		return fmt.Errorf("%w: steps after a %v round", ErrFormat, r.Kind)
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

// recordSteps records the steps of a round that has just opened, if it has any.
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
