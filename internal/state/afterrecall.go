package state

import (
	"fmt"

	"choir.example/internal/job/capability"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
)

// Recalling a release does not change the stored state of an idle recurring job. The job is put on
// hold only when its next run is due. The functions in this file let the job's status show the
// effect of the recall before then.

// HeldByRecall reports whether a job is idle and its next run would have to start from a recalled
// release, which puts the job on hold.
func (s *State) HeldByRecall(j *Job) bool {
	r, ok := s.Baseline(j.MustSpec())
	return ok && j.Shown() == JobResting && s.IsRecalled(r) && r.Version != j.Replaces &&
		(j.Updated == nil || j.Updated.Over != r.Version || j.Declared().Family.Has(capability.Trainer))
}

// heldByRecall returns the reason why a job is on hold when the newest release of its model is
// recalled. The reason suggests only the fixes that are available to this job.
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

// reasonAfterRecall returns the explanation to show in a job's status. This is normally the stored
// reason, but a recall may have made that reason outdated. If the job's own last release was
// recalled, the second result is a message that reports this.
func (s *State) reasonAfterRecall(j *Job) (reason *reasons.Reason, recall string) {
	newest, _ := s.Newest(j.MustSpec().Model)
	made, ok := s.Made(j)
	switch {
	case s.HeldByRecall(j):
		return s.heldByRecall(j, newest), ""
	case !ok || made.Recalled == 0:
		return j.Why(), ""
	}
	recall = fmt.Sprintf("the job's release %d was recalled", made.Version)
	if newest.Recalled == 0 {
		recall += fmt.Sprintf(", and nodes now receive release %d", newest.Version)
	}
	if j.Wakes > 0 && j.Served == made.Variants[0].Blob && j.Why().Is(reasons.NotReleased) {
		// The job's stored reason says that its last run did not replace the served release. That
		// release has since been recalled, so the reason is out of date. Omit it.
		return nil, recall
	}
	return j.Why(), recall
}
