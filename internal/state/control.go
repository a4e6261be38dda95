package state

import (
	"crypto/sha256"
	"fmt"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Actions of a ControlJob command.
const (
	ActionPause    = "pause"
	ActionResume   = "resume"
	ActionStop     = "stop"
	ActionContinue = "continue"
	ActionRegroup  = audit.ActionRegroup
)

// controlJob applies a ControlJob command, such as an operator's request to pause, resume, stop or
// continue a job. An open round is always allowed to finish. A request has no effect if the job is
// already in the requested state.
func (t *transition) controlJob(c *choirv1.ControlJob) error {
	j, err := t.editJob(c.Job)
	if err != nil {
		return err
	}
	if c.Rounds > 0 && c.Action != ActionContinue {
		return fmt.Errorf("%w: %s job %s with %d rounds: only the continue action can add rounds",
			ErrFormat, c.Action, c.Job, c.Rounds)
	}
	if j.IsQuery() && (c.Rounds > 0 || c.Action == ActionContinue && j.State != JobStopped) {
		return fmt.Errorf("continue job %s: %w: it is a query; run choir query again instead",
			j.Name, ErrState)
	}
	if c.Action == ActionKeep && protocol.Retention.In(t.Speaks()) {
		return t.setKeep(j, c)
	}
	if c.Action == ActionRegroup && protocol.FixedSets.In(t.Speaks()) {
		return t.regroup(j)
	}
	if c.Action == actionUpdate && protocol.JobUpdates.In(t.Speaks()) {
		return t.beginUpdate(j, c)
	}
	if c.Action == actionExtend && c.Extension != nil {
		return t.extendSchema(j, c)
	}
	if c.Action == audit.ActionRoutine && c.Routine != nil {
		return t.setRoutine(j, c)
	}
	if c.Action == audit.ActionBacktested && protocol.OwnBacktests.In(t.Speaks()) {
		return t.endBacktest(j, c)
	}
	if c.Action == actionRetrain {
		return t.retrain(j, c)
	}
	if j.Halted != "" && (c.Action == ActionResume || c.Action == ActionContinue) {
		return fmt.Errorf("%s job %s: %w: it needs an officer's approval, because it was %s",
			c.Action, j.Name, ErrState, j.Halted)
	}
	changed := false
	switch c.Action {
	case ActionPause:
		changed, err = j.pauseOrResume(JobRunning, JobPaused)
		j.PausedForProtection = c.ForProtection
	case ActionResume:
		changed, err = j.pauseOrResume(JobPaused, JobRunning)
	case ActionStop:
		changed, err = j.stop()
	case ActionContinue:
		if j.State == JobRunning && c.Rounds == 0 && (t.retryNow(j) || t.runNow(j)) {
			return nil
		}
		changed, err = true, t.continueJob(j, c.Rounds)
	default:
		err = fmt.Errorf("%w: the job action is %q; expected pause, resume, stop or continue",
			ErrFormat, c.Action)
	}
	if err != nil {
		return err
	}
	if changed && (c.Action == ActionResume || c.Action == ActionContinue) {
		t.resetAbsences(j)
	}
	if changed {
		t.record(&audit.JobControlled{Job: j.Name, Action: c.Action, Rounds: c.Rounds,
			Spec: sha256.Sum256(j.Spec)})
		t.stopIfRequested(j)
	}
	return nil
}

// stateError returns the error for an action that the job's state does not allow.
func (j *Job) stateError(action string) error {
	is := j.State
	if j.Stopping {
		is = "stopping"
	}
	return fmt.Errorf("%s job %s, which is %s: %w", action, j.Name, is, ErrState)
}

// pauseOrResume moves the job from state `from` to state `to`. It does nothing if the job is
// already in state `to`. It returns an error if the job is stopping or is in any other state.
func (j *Job) pauseOrResume(from, to string) (changed bool, err error) {
	switch {
	case j.State == to && !j.Stopping:
		return false, nil
	case j.State != from || j.Stopping:
		return false, j.stateError(map[string]string{JobPaused: ActionPause,
			JobRunning: ActionResume}[to])
	}
	j.State = to
	return true, nil
}

func (j *Job) stop() (changed bool, err error) {
	switch {
	case j.State == JobStopped || j.Stopping:
		return false, nil
	case j.Ended():
		return false, j.stateError(ActionStop)
	}
	j.Stopping = true
	return true, nil
}

// stopIfRequested stops a job that was asked to stop, once it has no open round.
func (t *transition) stopIfRequested(j *Job) {
	if j.Stopping && j.Active() == nil {
		t.end(j, JobStopped, nil)
	}
}

// continueJob restarts a stopped or failed job, or adds rounds to a finished job.
func (t *transition) continueJob(j *Job, rounds uint64) error {
	failed := j.State == JobFailed && protocol.ContinueFailed.In(t.Speaks())
	if j.Shown() == JobResting {
		_, reason := t.Result(j)
		switch {
		case j.HasFixedSchedule():
			reason += "; a private, masked or approved job cannot run ahead of its schedule"
		case rounds > 0 && j.Ending.Time > 0:
			reason += "; omit --rounds to start its next run now"
		}
		return fmt.Errorf("continue job %s, which is waiting for its next run: %w: %s",
			j.Name, ErrState, reason)
	}
	if j.State != JobStopped && j.State != JobFinished && !failed {
		return j.stateError(ActionContinue)
	}
	if j.State == JobFinished && rounds == 0 {
		return fmt.Errorf("%w: job %s is finished, so continuing it requires at least one more round",
			ErrFormat, j.Name)
	}
	spec := j.MustSpec()
	if err := j.checkContinue(spec, rounds); err != nil {
		return err
	}
	if rounds > 0 {
		// Cap the number of added rounds, so that the sum cannot overflow. A capped value is still
		// far too large, so the range check below rejects it.
		spec.Rounds = t.lastRound(j, spec) + min(rounds, 1<<32)
		j.Early, j.Best.Worse, j.Wakes = 0, 0, 0
		j.Ending.Interrupted, j.Ending.Resumes = false, false
		j.restartCurve(spec)
		if j.IsBacktesting() {
			j.AfterBacktest += min(rounds, 1<<32)
		}
		if spec.EveryMs > 0 {
			j.Served = t.continuedBaseline(j, spec)
		}
	}
	if err := t.checkExtended(j, spec, rounds); err != nil {
		return err
	}
	if err := j.storeRounds(spec); err != nil {
		return err
	}
	j.State = JobRunning
	t.setReason(j, nil)
	t.retryNow(j)
	j.expireLimitedApproval(rounds)
	if rounds == 0 {
		j.interruptForUpdate()
	}
	if protocol.ContinueFailed.In(t.Speaks()) {
		j.resetAttempts(spec)
	}
	return t.permitRounds(j, spec)
}

// resetAttempts gives the job a full allowance of max_attempts again, by disregarding its earlier
// failed attempts. The numbering of attempts does not restart.
func (j *Job) resetAttempts(spec *choirv1.JobSpec) {
	j.Forgiven, j.Voids, j.Broken = 0, 0, nil
	if next, _, ok := j.Next(spec); ok {
		j.Forgiven = next.Attempt - 1
	}
}

// lastRound returns the last round number that a job has used or planned. This is the number of the
// last planned training round, or of the job's evaluation round if that is higher. If an operator
// adds rounds, their numbers start after it, so that no number is reused.
//
// Before protocol version 2, lastRound returns the evaluation round's number even if that is the
// lower of the two.
func (t *transition) lastRound(j *Job, spec *choirv1.JobSpec) uint64 {
	if r := j.Current(); r != nil && r.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE &&
		(r.Number > spec.Rounds || !protocol.ContinueFailed.In(t.Speaks())) {
		return r.Number
	}
	return spec.Rounds
}
