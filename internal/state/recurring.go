package state

import (
	"crypto/sha256"
	"fmt"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A job is recurring if its specification sets `every_ms`. Such a job never finishes. Between runs
// it is idle, which is displayed as "resting". The next run trains from the served model. An idle
// job's state is still "running", so it can be paused, resumed and stopped like any other job.

// actionRetrain is the ControlJob action that starts the next run of an idle recurring job. Only
// the leader can propose it.
const actionRetrain = "again"

// actionRetrainUnreleased is written to the audit log instead of actionRetrain when a run continues
// from the previous run's unreleased model.
const actionRetrainUnreleased = "onward"

// actionRest is the action in the audit record of a job that becomes idle.
const actionRest = "rest"

// Again returns the command that starts the next run of an idle recurring job. The time argument is
// the leader's clock in Unix milliseconds.
func Again(job string, time int64, term uint64) *choirv1.Command {
	return &choirv1.Command{Body: &choirv1.Command_ControlJob{ControlJob: &choirv1.ControlJob{
		Job: job, Action: actionRetrain, TimeMs: time, Term: term,
	}}}
}

// beginRest makes a recurring job idle and schedules its next run. The last run ended at the time
// `from`, which is in Unix milliseconds.
func (t *transition) beginRest(j *Job, spec *choirv1.JobSpec, from int64, reason *reasons.Reason) {
	j.Wakes, j.Runs.MayTry = j.scheduleAfter(spec, from), false
	t.setReason(j, reason)
	// The run that just ended was a trial, which must not shift the regular schedule. The next run
	// therefore keeps its original due time. If necessary, it is postponed so that the nodes can
	// rest for a quarter of the job's interval.
	if j.Runs.Due > 0 && j.Routine.At == "" {
		j.Wakes = min(j.Wakes, max(j.Runs.Due, from+int64(spec.EveryMs/4)))
	}
	t.record(&audit.JobControlled{Job: j.Name, Action: actionRest, Spec: sha256.Sum256(j.Spec)})
}

// runNow makes an idle job's next run due immediately, for example because new rows have arrived.
// It returns false and changes nothing if the job may not run early.
//
// Protocol versions before 4 did not allow early runs. They never set Job.Ending, so runNow always
// returns false for them. Replaying an old Raft log therefore still rejects such requests.
func (s *State) runNow(j *Job) bool {
	if j.Wakes == 0 || j.Ending.Time == 0 || j.HasFixedSchedule() || s.HeldByRecall(j) {
		return false
	}
	j.Wakes = min(j.Wakes, j.Ending.Time)
	return true
}

// HasFixedSchedule reports whether a job must not run before its next scheduled time. This applies
// to three kinds of jobs:
//
//   - A job that an officer has approved must keep to its approved terms.
//   - A private job's budget was calculated for a fixed number of runs per period.
//   - In a masked job, the sums of two runs in quick succession would differ only by the new rows
//     of a few nodes. Subtracting the sums could expose those rows.
func (j *Job) HasFixedSchedule() bool { return j.Approved != "" || j.Declared().Guarded() }

// retrain starts the next run of an idle job.
func (t *transition) retrain(j *Job, c *choirv1.ControlJob) error {
	plan := review.PlanOf(c.Plan)
	if j.State != JobRunning || j.Wakes == 0 || c.Term != t.term ||
		plan.Trial && !j.Runs.MayTry || !plan.Trial && c.TimeMs < j.Wakes {
		return fmt.Errorf("retrain job %s: %w", j.Name, ErrStale)
	}
	if err := t.checkPlan(j, plan); err != nil {
		return err
	}
	spec := j.MustSpec()
	j.Runs.MayTry = false
	if !plan.Trial {
		j.Routine.advance(c, int64(spec.EveryMs))
	}
	t.replaceIncomparable(j, spec, c.Baseline)
	why, err := t.whyHeld(j, spec, c.Baseline)
	if err != nil {
		return err
	}
	if why == nil && !j.Ending.Resumes {
		why = t.planUpdated(j, spec, c.Baseline, &plan)
	}
	if why != nil {
		t.setReason(j, why)
		if !plan.Trial {
			j.Wakes = j.scheduleAfter(spec, c.TimeMs)
		}
		return nil
	}
	if j.Ending.Resumes {
		t.resumeRun(j)
		return nil
	}
	j.dropFailedRun(spec)
	j.planAfterVoidRound(&plan)
	if plan.Trial {
		j.Runs.Due = j.Wakes
	}
	// The job has no column statistics, for example because the previous run failed while
	// collecting them. The new run must then train from scratch, starting with a statistics round.
	if j.Statistics.IsZero() && len(c.Baseline.GetStatistics()) == 0 && len(spec.Schema) > 0 &&
		(j.Began > 0 || plan != review.Plan{}) {
		plan.FromScratch = true
	}
	plan.NewWeights = plan.NewWeights && !plan.FromScratch
	began := t.numberRun(j, spec, plan)
	if err := t.checkExtended(j, spec, spec.EveryRounds); err != nil {
		return err
	}
	if err := j.storeRounds(spec); err != nil {
		return err
	}
	action := t.chooseStart(j, spec, c.Baseline)
	j.Wakes, j.Early, j.Best = 0, 0, Best{}
	t.setReason(j, nil)
	j.restartCurve(spec)
	t.record(&audit.JobControlled{Job: j.Name, Action: action, Rounds: spec.EveryRounds,
		Spec: sha256.Sum256(j.Spec)})
	if err := t.startFromServed(j, spec, c.Baseline, plan); err != nil {
		return err
	}
	t.beginRun(j, spec, plan, began)
	t.dropOldRounds(j)
	return nil
}

// chooseStart selects the model from which a new run starts, usually the newest release. It returns
// the name of the action to write to the audit log. The strategy's state is valid only for the last
// round's model, so it is discarded if the run starts from another model.
func (t *transition) chooseStart(j *Job, spec *choirv1.JobSpec, b *choirv1.Baseline) string {
	if j.startsWithoutBaseline(b) {
		return j.startWithoutBaseline()
	}
	j.Served = t.servedModel(j, spec)
	if !j.Served.IsZero() && j.Served != j.Model {
		if t.keepsUnreleasedModel(j, spec) {
			j.Onward++
			return actionRetrainUnreleased
		}
		j.restartFrom(j.Served)
	}
	j.Onward = 0
	return actionRetrain
}

// keepsUnreleasedModel reports whether a job's next run continues from a model that was not good
// enough to be released. Normally, each run starts from the served release.
//
// Only a private job that reads a window of recent days keeps such a model. Its runs are short and
// noisy, so even a useful run often fails to beat the release. Discarding all such runs could leave
// a poor release in place indefinitely.
//
// A bad model must not persist either. The job therefore returns to the release if a whole window
// of days passes without a run that beats it. The job also returns to the release after a rollback.
func (s *State) keepsUnreleasedModel(j *Job, spec *choirv1.JobSpec) bool {
	r, ok := s.Baseline(spec)
	if !ok || r.Version != j.Release || j.Declared().Privacy.Window == 0 || j.Statistics.IsZero() ||
		j.Ending.Outcome == RunFailed {
		return false
	}
	runs, _ := j.Declared().Runs(spec)
	return j.Onward+1 < runs
}

// servedModel returns the float32 model of the job's newest release that nodes can serve, or zero
// if there is none.
func (s *State) servedModel(j *Job, spec *choirv1.JobSpec) Digest {
	if r, ok := s.served(j, spec); ok {
		return r.Variants[0].Blob
	}
	return Digest{}
}

// served returns the job's newest release that nodes can serve.
func (s *State) served(j *Job, spec *choirv1.JobSpec) (Release, bool) {
	return s.newest(spec.Model, func(r Release) bool { return r.Job == j.Name && !r.Deleted })
}

// checkDeletable returns an error if a release must not be deleted because a recurring job or a
// canary depends on it.
func (s *State) checkDeletable(r Release) error {
	if protocol.ServedBaselines.In(s.Speaks()) {
		return s.checkNoBaseline(r)
	}
	j, ok := s.Jobs[r.Job]
	if !ok {
		return nil
	}
	spec := j.MustSpec()
	if last, _ := s.served(j, spec); spec.EveryMs > 0 && last.Version == r.Version {
		return fmt.Errorf("delete release %d of %s: %w: job %s continues training from it; wait for "+
			"the job's next release, or delete the job first",
			r.Version, r.Model, ErrState, j.Name)
	}
	return nil
}

// restingUntil describes when an idle job runs next, or returns "" if the job is not idle. The
// description omits the time if the next run will apply a change to the job's settings. The leader
// decides when such a run starts.
func (s *State) restingUntil(j *Job) string {
	if j.Wakes == 0 || j.State != JobRunning {
		return ""
	}
	if j.Update != nil && !s.UpdateWaits(j) {
		return "the next run applies a pending update"
	}
	return "next run at " + time.UnixMilli(j.Wakes).UTC().Format("2006-01-02 15:04 MST")
}
