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

// A recurring job starts from the release that is served under its model's name, and must beat
// it, whoever made it. Apply reads no files, so commands say how that release fits the job.

// Baseline returns the release that a recurring job must beat. Before protocol V3 there is none:
// a job looks only at its own releases.
func (s *State) Baseline(spec *choirv1.JobSpec) (Release, bool) {
	if !protocol.ServedBaselines.In(s.Speaks()) || spec.GetEveryMs() == 0 {
		return Release{}, false
	}
	return s.Newest(spec.Model)
}

// IsPrivate reports whether a release comes from a private job, which did not start from a release
// that is not private.
func (s *State) IsPrivate(r Release) bool {
	j := s.Jobs[r.Job]
	if j == nil {
		return r.WasPrivate
	}
	return s.AvoidsPlain(j.MustSpec())
}

// AvoidsPlain reports whether a job is private, and names no release to start from that is not. A
// new job of that kind neither starts from such a release nor has to beat it: its epsilon would not
// cover the first weights, and it would usually lose.
func (s *State) AvoidsPlain(spec *choirv1.JobSpec) bool {
	if !jobspec.Declare(spec).Privacy.Protects() {
		return false
	}
	if spec.Start == nil {
		return true
	}
	// A job starts from a release that is older than its own, so this ends.
	r, ok := s.Release(spec.Start.Model, spec.Start.Version)
	return ok && s.IsPrivate(r)
}

// firstBaseline notes what a new job must beat. Whoever submits a job that cannot be compared with
// the served release means to replace that release.
func (t *transition) firstBaseline(j *Job, c *choirv1.SubmitJob) {
	switch r, ok := t.Baseline(c.Spec); {
	case !ok || r.Version != c.Baseline.GetVersion(): // whySuperseded sees a newer one
	case c.Baseline.Comparable && !r.Deleted:
		j.Served = r.Variants[0].Blob
		t.record(&audit.Baseline{Job: j.Name, Model: r.Model, Version: r.Version})
	default:
		j.Replaces = r.Version
	}
}

// whyHeld says why a resting job skips a run, empty if it trains.
func (s *State) whyHeld(
	j *Job, spec *choirv1.JobSpec, b *choirv1.Baseline,
) (*reasons.Reason, error) {
	r, ok := s.Baseline(spec)
	if r.Version != b.GetVersion() {
		return nil, fmt.Errorf("train job %s again from release %d: %w", j.Name,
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
	case len(b.Start) == 0 && released && !j.mayLeaveBaseline(r): // its model was taken back or replaced
		return holdReason(r, reasons.BaselineOtherArchitecture, fix), nil
	}
	return s.whyUndecided(j, r), nil
}

// whyUndecided says which decision about the served release a job waits for, empty if none.
func (s *State) whyUndecided(j *Job, r Release) *reasons.Reason {
	if r.IsCanary() && (r.Job != j.Name || r.From > 0) {
		return holdReason(r, reasons.BaselineIsCanary)
	}
	if s.jobWithDecisions(r.Job).Halted != "" {
		return holdReason(r, reasons.BaselineHalted, r.Job)
	}
	return nil
}

// holdReason returns the reason of a job that a release puts on hold.
func holdReason(r Release, code reasons.Code, more ...any) *reasons.Reason {
	args := append([]any{r.Version, r.Model}, more...)
	return reasons.New(reasons.OnHold, reasons.New(code, args...))
}

// startFromServed makes the served release the start of a run that whyHeld has allowed.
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
	if r.Job == j.Name && !j.carriesOver(r, b) { // retrain has taken its model as it is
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

// continuedBaseline returns the model to beat for a job that an operator gives more rounds. They go
// on from the job's last model. If a person has released another meanwhile, it returns zero, and
// whySuperseded keeps the result out.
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

// whySuperseded says why a run releases nothing whatever it measured, empty if its figures decide.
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

// checkNoBaseline refuses to delete a release that a canary or a recurring job is compared with.
func (s *State) checkNoBaseline(r Release) error {
	if r.Deleted {
		return nil
	}
	newest, _ := s.Newest(r.Model)
	if newest.Canary.After == r.Version {
		return fmt.Errorf("delete release %d of %s: %w: nodes outside the canary keep it; "+
			"first promote release %d or roll it back", r.Version, r.Model, ErrState, newest.Version)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		j := s.Jobs[name]
		spec := j.MustSpec()
		if spec.EveryMs > 0 && spec.Model == r.Model &&
			(r.Version == newest.Version || j.Wakes == 0 && j.Served == r.Variants[0].Blob) {
			return fmt.Errorf("delete release %d of %s: %w: job %s trains on from it; "+
				"wait for its next release, or delete the job first", r.Version, r.Model, ErrState, name)
		}
	}
	return nil
}
