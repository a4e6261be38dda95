package audit

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/encoding/intcodec"
)

// RoundSteps records the quantisation step sizes of a training round that uses the adaptive codec.
// It follows the RoundOpened record, and is omitted if the round uses the codec's initial steps.
type RoundSteps struct {
	Job     string
	Round   uint64
	Attempt uint32
	// Steps has one value for each vector of an update. The spacing of that vector's quantisation
	// grid is 2^(step/4).
	Steps []int64
}

// Kind returns kindRoundSteps.
func (*RoundSteps) Kind() Kind { return kindRoundSteps }

func (r *RoundSteps) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	list(v, &r.Steps, v.int)
}

// setSteps checks a record of a round's quantisation step sizes. The record must come before the
// round's first update, and the sizes must be within the allowed range. They must also be close to
// the previous round's sizes. That last rule does not apply to a masked job, because its previous
// round may have recorded no sizes.
func (h *history) setSteps(r *RoundSteps) error {
	j, a, err := h.findAttempt(r, r.Job, r.Round, r.Attempt, phaseOpen)
	if err != nil {
		return err
	}
	next := make([]int32, len(r.Steps))
	for i, step := range r.Steps {
		next[i] = int32(min(max(step, intcodec.FinestStep-1), intcodec.CoarsestStep+1))
	}
	if a.masks != nil {
		j.steps = nil
	}
	switch err = intcodec.CheckStep(j.steps, next); {
	case a.RoundKind != roundTraining || a.stepped || len(a.batches) > 0 || len(next) == 0:
		err = errors.New("quantisation steps must be recorded once, when a training round opens")
	case j.steps != nil && j.stepped == r.Round && !slices.Equal(j.steps, next):
		err = errors.New("attempts at the same round have different quantisation steps")
	}
	if err != nil {
		return fmt.Errorf("round %d of job %s: %w", r.Round, r.Job, err)
	}
	j.steps, j.stepped, a.stepped = next, r.Round, true
	return nil
}
