package state

import (
	"fmt"
	"slices"

	"choir.example/internal/encoding/intcodec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// stepsFor returns the quantisation step sizes for a round that is opening. It returns nil for the
// first round of a masked run, which makes that round exact: its sum cannot overflow. The size of
// the updates is not known yet at that point, and an overflow would leave the run without a model
// to release.
func (j *Job) stepsFor(r *Round) []int32 {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Masks != nil && !j.Unjudged {
		return nil
	}
	return j.Steps
}

// failed reports whether the sum of any group failed its integrity check. The next round must then
// run without the adaptive codec's step sizes. With them, the masked sum has a small modulus, so
// incorrect masks would look like an overflow and would make the round void.
func (m *Masks) failed() bool {
	return slices.ContainsFunc(m.Groups, func(g Group) bool { return g.Failed })
}

// updateSteps stores the adaptive codec's step sizes that a closing round has chosen. Regardless of
// what the leader proposes, they may change only by a bounded factor. Only a masked round may clear
// them.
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
