package state

import (
	"fmt"

	"choir.example/internal/job/capability"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
)

// A recall does not change a resting job, which notices it only when its next run is due. Its
// status must not wait for that.

// HeldByRecall reports whether a job rests, and its next run finds only a recalled release.
func (s *State) HeldByRecall(j *Job) bool {
	r, ok := s.Baseline(j.MustSpec())
	return ok && j.Shown() == JobResting && s.IsRecalled(r) && r.Version != j.Replaces &&
		(j.Updated == nil || j.Updated.Over != r.Version || j.Declared().Family.Has(capability.Trainer))
}

// heldByRecall is the reason of a job whose model's newest release is recalled, with the fixes that
// work.
func (s *State) heldByRecall(j *Job, r Release) *reasons.Reason {
	fix := reasons.New(reasons.FixRetrain, j.Name)
	if !protocol.JobUpdates.In(s.Speaks()) || j.Declared().Family.Has(capability.Trainer) {
		fix = reasons.New(reasons.FixSubmit)
	}
	_, other := s.newest(r.Model, func(r Release) bool { return !r.Deleted && !s.IsRecalled(r) })
	if other || !protocol.JobUpdates.In(s.Speaks()) {
		fix = reasons.New(reasons.FixRollBackOr, fix)
	}
	return holdReason(r, reasons.BaselineRecalled, fix)
}

// reasonAfterRecall returns a job's reason without what a recall has made untrue, and what has
// become of its last release if that was recalled.
func (s *State) reasonAfterRecall(j *Job) (reason *reasons.Reason, recall string) {
	newest, _ := s.Newest(j.MustSpec().Model)
	made, ok := s.Made(j)
	switch {
	case s.HeldByRecall(j):
		return s.heldByRecall(j, newest), ""
	case !ok || made.Recalled == 0:
		return j.Why(), ""
	}
	recall = fmt.Sprintf("its release %d was recalled", made.Version)
	if newest.Recalled == 0 {
		recall += fmt.Sprintf(", and nodes get release %d", newest.Version)
	}
	if j.Wakes > 0 && j.Served == made.Variants[0].Blob && j.Why().Is(reasons.NotReleased) {
		return nil, recall // the release that its last run lost to does not stay
	}
	return j.Why(), recall
}
