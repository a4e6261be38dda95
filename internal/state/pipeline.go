package state

import (
	"fmt"
	"slices"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Masked rounds can overlap to save time. During one round, the nodes may already announce their
// public keys for the next round. The CutRound command, which ends the collection of updates,
// records these keys. The next round can then skip its key exchange and start with the distribution
// of secret shares.

// prepareGroups records the next round's keys before the round is cut, so that distant nodes can
// send their secret shares during their uploads.
func (t *transition) prepareGroups(c *choirv1.PrepareGroups) error {
	m, err := t.editMasked(c.Key, c.Term, choirv1.Step_STEP_INPUT)
	if err != nil {
		return err
	}
	return m.r.setAhead(c.Ahead)
}

// noteAhead stores the public keys that nodes have announced in advance for the next masked round.
// If the CutRound command contains none, it discards those of prepareGroups.
func (r *Round) noteAhead(c *choirv1.CutRound) error {
	if len(c.Ahead) == 0 && c.AheadMs == 0 {
		if r.Masks != nil {
			r.Masks.Ahead = Digest{}
		}
		return nil
	}
	if err := r.setAhead(c.Ahead); err != nil {
		return err
	}
	r.Masks.AheadAt = c.AheadMs
	return nil
}

// setAhead stores the blob id of the next round's keys. It never replaces an id, because nodes use
// their keys for only one group.
func (r *Round) setAhead(blob []byte) error {
	if r.Masks == nil || r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN {
		return fmt.Errorf("%w: only a masked training round can prepare keys for the next round",
			ErrFormat)
	}
	id, err := digest("ahead", blob)
	if err != nil {
		return err
	}
	if !r.Masks.Ahead.IsZero() && r.Masks.Ahead != id {
		return fmt.Errorf("round %d has already prepared other groups: %w", r.Number, ErrStale)
	}
	r.Masks.Ahead = id
	return nil
}

// Preparer checks whether an attempt may use masking keys that nodes announced in advance, during
// the previous round. If so, it returns that previous round; otherwise it returns nil. Only the
// first attempt at a round may use these keys, because a key must never mask two different updates.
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

// Adopted reports whether a masked round skipped its key exchange, because its keys and groups were
// prepared during the previous round.
func (r *Round) Adopted() bool { return r != nil && r.Masks != nil && r.Masks.Adopted }

// adopt lets a newly opened masked round skip its key exchange. The round reuses the keys and
// groups that were prepared during the previous round. adopt does nothing if the OpenRound command
// contains no prepared groups.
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
