package state

import (
	"fmt"
	"slices"

	"choir.example/internal/encoding/intcodec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// stepsFor returns the quantisation step sizes for a round that is opening. A masked run starts
// with an exact round, for which it returns nil: the size of the updates is not known yet, and an
// overflow of the sum would leave the run without a model to release.
func (j *Job) stepsFor(r *Round) []int32 {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Masks != nil && !j.Unjudged {
		return nil
	}
	return j.Steps
}

// failed reports whether the sum of any group failed its integrity check. The next round must then
// be exact: with a small modulus, incorrect masks would look like an overflow and make that round
// void.
func (m *Masks) failed() bool {
	return slices.ContainsFunc(m.Groups, func(g Group) bool { return g.Failed })
}

// updateSteps stores the adaptive codec's step sizes that a closing round has chosen. Regardless of
// what the leader proposes, they may change only by a bounded factor. Only a masked round may clear
// them.
func (j *Job) updateSteps(r *Round, next []int32) error {
	switch {
	case r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN && len(next) > 0:
		return fmt.Errorf("%w: step sizes are not allowed after a %v round", ErrFormat, r.Kind)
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

// recordSteps adds the step sizes of a newly opened round to the audit log, if it has any.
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
