package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/job/trainer"
	"choir.example/model"
)

// lastCommonRound returns the last round that is the same in every longer run. The final round is
// always evaluated, so it qualifies only if a longer run would evaluate it too.
func (t *trial) lastCommonRound() int {
	if t.rounds%cmp.Or(t.exp.Evaluation.Every, 1) == 0 && !t.defersOwnModels() {
		return t.rounds
	}
	return t.rounds - 1
}

func (t *trial) keepsLast() bool { return t.cfg.KeepLast != nil && t.result.Fidelity == Math }

// endsWith reports whether s is the snapshot that RunConfig.KeepLast gets if no round fails.
func (t *trial) endsWith(s *Snapshot) bool {
	return t.keepsLast() && s.Round == t.lastCommonRound()
}

// holdsSnapshots reports whether each snapshot stays in memory during the next round. The copy is
// worth its cost only if the run depends on a user's program, which may crash.
func (t *trial) holdsSnapshots() bool {
	return t.keepsLast() && (t.trainers != nil || t.strategy != nil)
}

// keepLast passes s to RunConfig.KeepLast, or holds it in case the next round fails.
func (t *trial) keepLast(s *Snapshot) error {
	t.heldSnapshot = nil
	if t.endsWith(s) {
		// A run that resumes from here may have no round left in which to collect these metrics.
		var last Result
		t.trainers.addMetricsTo(&last)
		s.Result.Metrics = last.Metrics
		return t.cfg.KeepLast(s)
	}
	if t.holdsSnapshots() {
		t.heldSnapshot = s.detached()
	}
	return nil
}

// keepAfterFailure saves the last finished round of a run that ended with the given error, which
// may be nil. It returns that error, joined with any error from saving.
func (t *trial) keepAfterFailure(failure error) error {
	s := t.heldSnapshot
	if failure == nil || s == nil || errors.Is(failure, model.ErrDiverged) {
		return failure
	}
	if err := t.cfg.KeepLast(s); err != nil {
		return errors.Join(failure, fmt.Errorf("save snapshot of round %d: %w", s.Round, err))
	}
	return failure
}

// detached returns a copy of the snapshot that the next round does not modify. It shares the values
// that a round replaces instead of overwriting: the models and each node's state (see stageStates).
func (s Snapshot) detached() *Snapshot {
	s.state = slices.Clone(s.state)
	for i, v := range s.state {
		s.state[i] = slices.Clone(v)
	}
	s.shadow, s.clientStates = slices.Clone(s.shadow), maps.Clone(s.clientStates)
	s.diffSizes, s.Result.RoundsTo = maps.Clone(s.diffSizes), maps.Clone(s.Result.RoundsTo)
	if s.bestRound != nil {
		s.bestRound = new(*s.bestRound)
		s.bestRound.Curve = slices.Clone(s.bestRound.Curve)
	}
	return &s
}

// scheduled reports whether the rounds so far depend on the planned number of rounds, because the
// trainer has read it.
func (t *trial) scheduled() bool {
	return t.cfg.Start != nil && t.cfg.Start.scheduled ||
		t.trainers != nil && slices.ContainsFunc(t.trainers.programs, (*trainer.Program).ReadRounds)
}

// checkStart returns an error if the run cannot continue from RunConfig.Start.
func (t *trial) checkStart() error {
	if t.cfg.Start == nil {
		return nil
	}
	return cmp.Or(t.recordInputs(), t.checkSnapshot(t.cfg.Start))
}

// checkSnapshot returns an error unless this run would have reached the state in s.
func (t *trial) checkSnapshot(s *Snapshot) error {
	planned := t.exp.Rounds
	if s.planned != nil && t.result.Fidelity == Math {
		planned = *s.planned
	}
	// The identity covers the calibrated noise, so it differs if the rounds have changed the noise.
	identity, err := t.identityWith(planned, s.Result.Inputs)
	switch resized := planned != t.exp.Rounds; {
	case err != nil:
		return err
	case identity != s.identity && resized && t.exp.Privacy.Protects():
		return errors.New("privacy: the noise and the budget are calibrated to the number of rounds")
	case identity != s.identity && s.planned == nil && s.Result.Fidelity == Math:
		return errors.New("the snapshot belongs to another experiment or seed, or to another number " +
			"of rounds; a run from an older version of choir must finish before it can be extended")
	case identity != s.identity:
		return errors.New("the snapshot belongs to another experiment or seed")
	case s.Result.Fidelity != t.result.Fidelity:
		return fmt.Errorf("the snapshot has fidelity %s; expected %s",
			s.Result.Fidelity, t.result.Fidelity)
	case resized && s.scheduled:
		return errors.New("the trainer reads task.rounds, so its schedule would have differed")
	case resized && s.Round > t.lastCommonRound():
		return fmt.Errorf("the run has already finished round %d", s.Round)
	case s.Round < 1 || s.Round > t.rounds || (s.bestRound == nil) != (t.validator == nil):
		return errSnapshotMismatch
	}
	return nil
}
