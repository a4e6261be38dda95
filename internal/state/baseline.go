package state

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A recurring job starts each run from the release that nodes currently serve under the job's model
// name, even if another job made that release. The run's model must outperform this release, which
// this file calls the baseline.
//
// Apply reads no model files, so it cannot check whether the release is compatible with the job.
// The coordinator that proposes the command does the check and includes the result in the command.

// Baseline returns the release that a recurring job's new model must outperform to be released.
// This is the newest release under the job's model name. The second result is false if there is no
// release or the job is not recurring. It is also false before protocol version 3, because older
// versions compare a job only with its own releases.
func (s *State) Baseline(spec *choirv1.JobSpec) (Release, bool) {
	if !protocol.ServedBaselines.In(s.Speaks()) || spec.GetEveryMs() == 0 {
		return Release{}, false
	}
	return s.Newest(spec.Model)
}

// IsPrivate reports whether a release was made by a differentially private job that did not start
// from a non-private release.
func (s *State) IsPrivate(r Release) bool {
	j := s.Jobs[r.Job]
	if j == nil {
		return r.WasPrivate
	}
	return s.AvoidsPlain(j.MustSpec())
}

// AvoidsPlain reports whether a job ignores non-private releases, which were trained without
// differential privacy. A private job ignores them, unless its specification names one as the
// starting model.
//
// The job does not start from an ignored release, because its epsilon would not cover that
// release's weights. It does not have to outperform such a release either, because private models
// are usually less accurate.
func (s *State) AvoidsPlain(spec *choirv1.JobSpec) bool {
	if !jobspec.Declare(spec).Privacy.Protects() {
		return false
	}
	if spec.Start == nil {
		return true
	}
	// AvoidsPlain and IsPrivate call each other. The recursion ends because each step moves to an
	// older release.
	r, ok := s.Release(spec.Start.Model, spec.Start.Version)
	return ok && s.IsPrivate(r)
}

// firstBaseline records which release a newly submitted recurring job must outperform. If the job's
// schema or kind of model differs from that of the served release, its model only has to pass the
// release gate.
func (t *transition) firstBaseline(j *Job, c *choirv1.SubmitJob) {
	switch r, ok := t.Baseline(c.Spec); {
	// Record no release to outperform if the model has no release. Also record none if a newer
	// release has appeared since the command was prepared. In that case, the run's model will not
	// be released; see whySuperseded.
	case !ok || r.Version != c.Baseline.GetVersion():
	case c.Baseline.Comparable && !r.Deleted:
		j.Served = r.Variants[0].Blob
		t.record(&audit.Baseline{Job: j.Name, Model: r.Model, Version: r.Version})
	default:
		j.Replaces = r.Version
	}
}

// whyHeld returns the reason why an idle job must skip a run, or nil if it may train.
func (s *State) whyHeld(
	j *Job, spec *choirv1.JobSpec, b *choirv1.Baseline,
) (*reasons.Reason, error) {
	r, ok := s.Baseline(spec)
	if r.Version != b.GetVersion() {
		return nil, fmt.Errorf("retrain job %s from release %d: %w", j.Name,
			b.GetVersion(), ErrStale)
	}
	fix := reasons.New(reasons.FixSubmit)
	if protocol.JobUpdates.In(s.Speaks()) {
		fix = reasons.New(reasons.FixUpdate)
	}
	fix = reasons.New(reasons.FixRollBackOr, fix)
	_, released := s.newest(spec.Model, func(r Release) bool { return r.Job == j.Name })
	switch {
	case !ok || r.Version == j.Replaces:
		return nil, nil
	case s.IsRecalled(r):
		return s.heldByRecall(j, r), nil
	case r.Deleted:
		return holdReason(r, reasons.BaselineDeleted, fix), nil
	case j.PrivateOnly && !s.IsPrivate(r):
		return holdReason(r, reasons.BaselineNotPrivate), nil
	case !b.Comparable:
		return holdReason(r, reasons.BaselineOtherSchema, fix), nil
	// This job has released a model before, but it cannot start from the release that is served
	// now. A person must therefore have rolled back or replaced the job's release. Put the job on
	// hold.
	case len(b.Start) == 0 && released && !j.mayLeaveBaseline(r):
		return holdReason(r, reasons.BaselineOtherArchitecture, fix), nil
	}
	return s.whyUndecided(j, r), nil
}

// whyUndecided returns a reason to put job j on hold if a person still has to decide about the
// served release r. Otherwise it returns nil. A decision is pending in two cases:
//
//   - r is a canary that came from another job or from a rollback.
//   - An officer has halted the job that made r.
func (s *State) whyUndecided(j *Job, r Release) *reasons.Reason {
	if r.IsCanary() && (r.Job != j.Name || r.From > 0) {
		return holdReason(r, reasons.BaselineIsCanary)
	}
	if s.jobWithDecisions(r.Job).Halted != "" {
		return holdReason(r, reasons.BaselineHalted, r.Job)
	}
	return nil
}

// holdReason builds the explanation for why release r has put a job on hold.
func holdReason(r Release, code reasons.Code, more ...any) *reasons.Reason {
	args := append([]any{r.Version, r.Model}, more...)
	return reasons.New(reasons.OnHold, reasons.New(code, args...))
}

// startFromServed makes a recurring job's next run start from the release that nodes currently
// serve. With plan.NewWeights, b.Start has only that release's statistics. The caller must first
// check with whyHeld that the job is not on hold.
func (t *transition) startFromServed(
	j *Job, spec *choirv1.JobSpec, b *choirv1.Baseline, plan review.Plan,
) (err error) {
	r, ok := t.Baseline(spec)
	if !ok || r.Version == j.Replaces {
		return nil
	}
	j.Served, j.From = r.Variants[0].Blob, Digest{}
	if len(b.Statistics) > 0 {
		if j.Statistics, err = digest("statistics", b.Statistics); err != nil {
			return err
		}
	}
	// If this job made the served release, and the release need not be converted to new settings,
	// there is nothing to do. The `retrain` method has already chosen the starting model.
	if r.Job == j.Name && !j.carriesOver(r, b) && !plan.NewWeights {
		return nil
	}
	if j.From, err = optionalDigest("start", b.Start); err != nil {
		return err
	}
	if !j.From.IsZero() {
		j.restartFrom(j.From)
	}
	t.record(&audit.Baseline{Job: j.Name, Model: r.Model, Version: r.Version, Start: j.From})
	return nil
}

// continuedBaseline returns the model that a recurring job must outperform after an operator has
// added rounds to the job.
//
// The added rounds continue from the job's own last model. If a person has released a different
// model in the meantime, the job must not replace it. continuedBaseline then returns the zero
// digest, which prevents the job from releasing its model (see whySuperseded).
func (s *State) continuedBaseline(j *Job, spec *choirv1.JobSpec) Digest {
	r, ok := s.Baseline(spec)
	switch {
	case !ok:
		return s.servedModel(j, spec)
	case !r.Deleted && (r.Version == j.Release || r.Variants[0].Blob == j.Served):
		return r.Variants[0].Blob
	}
	return Digest{}
}

// whySuperseded returns the reason why a run's model cannot be released, however good its metrics
// are. For example, a newer release may have appeared during the run. It returns nil if the release
// depends only on the metrics.
func (s *State) whySuperseded(j *Job, spec *choirv1.JobSpec) *reasons.Reason {
	r, ok := s.Baseline(spec)
	switch {
	case !ok || r.Version == j.Replaces:
		return nil
	case r.Variants[0].Blob != j.Served:
		return holdReason(r, reasons.BaselineIsNewer)
	}
	return s.whyUndecided(j, r)
}

// checkNoBaseline returns an error if a release is still in use and so must not be deleted. A
// release is in use if a recurring job continues training from it. It is also in use if its
// successor is a canary, because the other nodes still serve it.
func (s *State) checkNoBaseline(r Release) error {
	if r.Deleted {
		return nil
	}
	newest, _ := s.Newest(r.Model)
	if newest.Canary.After == r.Version {
		return fmt.Errorf("delete release %d of %s: %w: nodes outside the canary still serve it; first "+
			"promote release %d or roll it back", r.Version, r.Model, ErrState, newest.Version)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		j := s.Jobs[name]
		spec := j.MustSpec()
		if spec.EveryMs > 0 && spec.Model == r.Model &&
			(r.Version == newest.Version || j.Wakes == 0 && j.Served == r.Variants[0].Blob) {
			return fmt.Errorf("delete release %d of %s: %w: job %s continues training from it; wait for "+
				"the job's next release, or delete the job first", r.Version, r.Model, ErrState, name)
		}
	}
	return nil
}
