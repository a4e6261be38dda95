package state

import (
	"fmt"
	"slices"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// During a masked round, the cohort may already announce its keys for the next round. The CutRound
// command records the resulting groups, and the next round can then open with them, directly at the
// shares step.

// noteAhead records the keys for the next round that a CutRound command provides.
func (r *Round) noteAhead(c *choirv1.CutRound) (err error) {
	if len(c.Ahead) == 0 && c.AheadMs == 0 {
		return nil
	}
	if r.Masks == nil || r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN {
		return fmt.Errorf("%w: only a masked training round can prepare keys for the next round",
			ErrFormat)
	}
	r.Masks.AheadAt = c.AheadMs
	r.Masks.Ahead, err = digest("ahead", c.Ahead)
	return err
}

// Preparer returns the previous round if the given attempt may use keys that were prepared during
// that round. Otherwise it returns nil. Only the first attempt at a round may use them, because a
// key must never mask two different inputs.
func (j *Job) Preparer(key *choirv1.RoundKey, kind choirv1.RoundKind) *Round {
	if key.Round == 0 || key.Attempt != j.Past+1 || kind != choirv1.RoundKind_ROUND_KIND_TRAIN {
		return nil
	}
	last := j.Closed(key.Round - 1)
	if last == nil || last.Masks == nil || last.Masks.Ahead.IsZero() || last.Attempt <= j.Past ||
		last.Masks.Grouping != j.Grouping {
		return nil
	}
	return last
}

// Adopted reports whether the round opened with groups that were prepared during the previous
// round.
func (r *Round) Adopted() bool { return r != nil && r.Masks != nil && r.Masks.Adopted }

// adopt assigns the prepared groups to a round that has just opened, if the command includes any.
func (t *transition) adopt(j *Job, r *Round, c *choirv1.OpenRound) error {
	if c.Adopt == nil {
		return nil
	}
	switch last := j.Preparer(c.Key, c.Kind); {
	case last == nil || r.Masks == nil || !proto.Equal(c.Adopt.Key, c.Key) ||
		!slices.Equal(c.Adopt.Blob, last.Masks.Ahead[:]):
		return fmt.Errorf("%w: these groups were not prepared for round %d attempt %d",
			ErrFormat, r.Number, r.Attempt)
	case !slices.Equal(r.Cohort, last.Cohort) || r.Goal < r.Invited:
		return fmt.Errorf("%w: round %d uses keys prepared in the previous round, so it must invite "+
			"exactly the same nodes and wait for all of them",
			ErrCohort, r.Number)
	}
	r.Masks.Adopted = true
	return t.fixGroups(c.Adopt)
}
