package state

import (
	"fmt"
	"maps"
	"slices"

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

// Baseline returns the release that a recurring job's new model must outperform in order to be
// released. This is the newest release of the job's model. The second result is false if there is
// none or the job is not recurring. It is also false before protocol version 3, where a job is
// compared only with its own releases.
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

// AvoidsPlain reports whether a job ignores releases that were trained without differential
// privacy. This is true for a differentially private job, unless its specification names such a
// release as its starting model.
//
// The job must not start from a non-private release, because its epsilon would not cover the
// initial weights. It need not outperform such a release either, because a private model is usually
// less accurate.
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
// models cannot be compared with the served release, the operator presumably intends to replace
// that release. The job may then do so without a comparison.
func (t *transition) firstBaseline(j *Job, c *choirv1.SubmitJob) {
	switch r, ok := t.Baseline(c.Spec); {
	// Record nothing if there is no release, or if a newer one has appeared since the command was
	// prepared. In the second case, whySuperseded later prevents the run's model from being
	// released.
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
	// now. A person must have rolled back or replaced the job's model, so put the job on hold.
	case len(b.Start) == 0 && released && !j.mayLeaveBaseline(r):
		return holdReason(r, reasons.BaselineOtherArchitecture, fix), nil
	}
	return s.whyUndecided(j, r), nil
}

// whyUndecided returns a reason to put a job on hold if the served release r awaits a person's
// decision. That is the case if r is a canary from another job or from a rollback, or if an officer
// has halted the job that made r. Otherwise it returns nil.
func (s *State) whyUndecided(j *Job, r Release) *reasons.Reason {
	if r.IsCanary() && (r.Job != j.Name || r.From > 0) {
		return holdReason(r, reasons.BaselineIsCanary)
	}
	if s.jobWithDecisions(r.Job).Halted != "" {
		return holdReason(r, reasons.BaselineHalted, r.Job)
	}
	return nil
}

// holdReason returns the reason for a job that is on hold because of release r.
func holdReason(r Release, code reasons.Code, more ...any) *reasons.Reason {
	args := append([]any{r.Version, r.Model}, more...)
	return reasons.New(reasons.OnHold, reasons.New(code, args...))
}

// startFromServed makes a recurring job's next run start from the release that nodes currently
// serve. The caller must first check with whyHeld that the job is not on hold.
func (t *transition) startFromServed(
	j *Job, spec *choirv1.JobSpec, b *choirv1.Baseline,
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
	// The served release is the job's own and needs no conversion. In this case, the retrain method
	// has already chosen the starting model.
	if r.Job == j.Name && !j.carriesOver(r, b) {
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
// added rounds to it.
//
// The added rounds continue from the job's own last model. If a person has released a different
// model in the meantime, they must not overwrite it. continuedBaseline then returns the zero
// digest, which makes whySuperseded block the release.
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

// checkNoBaseline returns an error if a release must not be deleted because it is still in use. It
// is in use if nodes outside a canary still serve it, or if a recurring job continues training from
// it.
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
