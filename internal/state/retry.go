package state

import (
	"cmp"
	"crypto/sha256"
	"time"

	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A recurring job retries a run that failed or that too few nodes evaluated. The delay before each
// retry grows exponentially, up to the job's interval between runs (`every_ms`). The job ends only
// in these cases:
//
//   - its model is recalled;
//   - an officer halts it;
//   - its nodes have reached their limit on rounds (`budget_rounds`);
//   - continuing would repeat a masked sum and could expose a node (see Job.Outlasts).

// Outcomes of a recurring job's run.
const (
	RunReleased = "released"
	RunLost     = "lost" // the model was evaluated and was not good enough
	// RunOvertaken means that the run's model was not released, regardless of its metrics. Either a
	// person switched to another release while the run was in progress, or the served release is
	// awaiting a person's decision.
	RunOvertaken = "overtaken"
	// RunHeld means that the model was not released because too few of the nodes that evaluated
	// earlier releases also evaluated this model, or too few nodes evaluated a first model.
	RunHeld   = "held"
	RunFailed = "failed"
)

// Ending describes how the last run of a recurring job ended. It is empty before protocol version
// 4.
type Ending struct {
	Outcome string `json:",omitempty"`
	// Time is when the run ended, according to the leader's clock. The `Owed` field is when the
	// next successful run is due. Both are in Unix milliseconds. `Owed` stays the same if a run
	// ends as RunHeld or RunFailed, so it shows since when the job has been overdue.
	Time, Owed int64 `json:",omitempty"`

	// Failed is the number of consecutive runs that ended as RunFailed. Held is the same count for
	// RunHeld.
	Failed, Held uint32 `json:",omitempty"`
	// Interrupted is true if the job is idle because a run failed part of the way through. The
	// `Resumes` field is true if the job will finish that run instead of starting a new one. Only
	// private jobs resume runs.
	Interrupted, Resumes bool `json:",omitempty"`
}

// tracksRunOutcomes reports whether the current protocol version records how each run ended
// (Job.Ending) and which nodes have evaluated each model (State.Backers).
func (s *State) tracksRunOutcomes() bool { return protocol.RunOutcomes.In(s.Speaks()) }

// notReleased returns a message that says that a run's model was not released, for the given
// reason.
func notReleased(why *reasons.Reason) *reasons.Reason {
	return reasons.New(reasons.NotReleased, why)
}

// maxFirstRetryDelay is the maximum delay before the first retry.
const maxFirstRetryDelay = time.Minute

// retryDelay returns how long a job waits before a retry, in milliseconds, unless a regular run is
// due earlier. `runs` is the number of consecutive runs that ended as RunFailed or RunHeld.
func retryDelay(spec *choirv1.JobSpec, runs uint32) int64 {
	every := int64(spec.EveryMs)
	return min(min(maxFirstRetryDelay.Milliseconds(), every/8)<<min(runs-1, 30), every)
}

// outcomeOf returns the outcome of a run that has created release r. If too few nodes evaluated it,
// the run is retried early, unless each retry would train the unevaluated model further.
func (s *State) outcomeOf(j *Job, r Release) string {
	switch {
	case r.Withheld() == "":
		return RunReleased
	case protocol.FirstRunRetries.In(s.Speaks()) && r.Variants[0].Evaluation.Nodes == 0 &&
		s.StartsOver(j):
		return RunHeld
	}
	return RunLost
}

// finishRun records the outcome of a run that completed all its rounds, and schedules the job's
// next run.
func (t *transition) finishRun(
	j *Job, spec *choirv1.JobSpec, c *choirv1.PublishRelease, outcome string, reason *reasons.Reason,
) {
	now := c.TimeMs
	if outcome != RunHeld {
		t.endRun(j, spec, c, reason)
		if t.tracksRunOutcomes() {
			j.Ending = Ending{Outcome: outcome, Time: now, Owed: j.Wakes}
		}
		return
	}
	t.beginRest(j, spec, now, reason)
	j.Ending = Ending{Outcome: outcome, Time: now, Owed: j.Ending.overdueSince(now),
		Held: j.Ending.Held + 1}
	j.retryAt(min(now+retryDelay(spec, j.Ending.Held), j.scheduleAfter(spec, now)), j.Runs.Due)
}

// retryAt schedules a job's retry at the time `at`, but no earlier than `due`. After an
// unsuccessful trial, `due` is the time of the next regular run. After any other run, `due` is 0.
func (j *Job) retryAt(at, due int64) {
	j.Wakes = max(at, due)
	if due > j.Ending.Time {
		j.Ending.Owed = due
	}
}

func (e Ending) overdueSince(now int64) int64 { return min(cmp.Or(e.Owed, now), now) }

// fail marks a job as failed. For a recurring job, it normally ends only the current run and
// schedules a retry.
//
// `now` is the leader's time in Unix milliseconds. If it is 0, even a recurring job ends. It is 0
// for a permanent failure, and for commands from older versions of choir, which have no timestamp.
func (t *transition) fail(j *Job, spec *choirv1.JobSpec, now int64, reason *reasons.Reason) {
	if t.skipsFailedBacktest(j) {
		return
	}
	if now <= 0 || spec.EveryMs == 0 {
		t.end(j, JobFailed, reason)
		return
	}
	e := &j.Ending
	e.Failed, e.Time, e.Owed = e.Failed+1, now, e.overdueSince(now)
	pause, regular := retryDelay(spec, e.Failed), j.scheduleAfter(spec, now)
	// j.Wakes, the time of the next run, is 0 while a run is in progress. If it is not 0, the job
	// failed before its run started, so there is no interrupted run to record.
	if j.Wakes == 0 {
		e.Outcome, e.Held, e.Interrupted = RunFailed, 0, true
		t.record(&audit.JobControlled{Job: j.Name, Action: audit.ActionFail,
			Spec: sha256.Sum256(j.Spec)})
		// A private job's budget covers only one run per interval (`every_ms`). Within that
		// interval, the job may resume the failed run but must not start a new one. A job with
		// distributed noise (a.Shared) may not even resume, because each of its attempts spends
		// budget.
		if a := t.Ledger.Accounts[j.Name]; a != nil {
			e.Resumes = pause < int64(spec.EveryMs) && !a.Shared && !j.hasOnlyVoidRounds(spec)
			if !e.Resumes {
				pause = regular - now
			}
		}
	}
	due := j.Runs.Due
	// The job failed while it was starting a trial run. j.Wakes still holds the time of the next
	// regular run, so keep that time.
	if j.Runs.MayTry {
		due = j.Wakes
	}
	j.retryAt(min(now+pause, regular), due)
	j.Runs.MayTry = false
	if e.Failed > 1 {
		t.setReason(j, reasons.New(reasons.RunsFailed, e.Failed, reason))
	} else {
		t.setReason(j, reasons.New(reasons.RunFailed, reason))
	}
}

// resumeRun resumes the failed run of a private job.
func (t *transition) resumeRun(j *Job) {
	j.Wakes, j.Ending.Interrupted, j.Ending.Resumes = 0, false, false
	t.setReason(j, nil)
	j.Forgiven, j.Voids = 0, 0
	if last := j.Current(); last != nil && last.Phase == PhaseAbandoned && !j.isRoundConsumed(last) {
		j.Forgiven = last.Attempt
	}
	t.record(&audit.JobControlled{Job: j.Name, Action: audit.ActionRetry, Spec: sha256.Sum256(j.Spec)})
}

// dropFailedRun prepares a job for a new run after a failed one. It lowers spec.Rounds to remove
// the rounds that the failed run did not reach.
//
// The new run does not reuse the number of an abandoned round, because nodes may already have sent
// updates for a different model under that number. Round 0 is the exception, because it collects
// the statistics that all later rounds need. Round 0 is attempted again unless it is void.
func (j *Job) dropFailedRun(spec *choirv1.JobSpec) {
	if !j.Ending.Interrupted {
		return
	}
	spec.Rounds, j.Forgiven, j.Voids, j.Unevaluated = 0, 0, 0, false
	j.Ending.Interrupted = false
	// Keep the model but discard the strategy's state. That state may have caused the failure,
	// because its blob may be lost or its values may have diverged.
	j.restartFrom(j.Model)
	switch last := j.Current(); {
	case last == nil:
	case last.lacksResult() && last.Number == 0:
		j.Forgiven = last.Attempt
	case last.lacksResult():
		spec.Rounds, j.Voided = last.Number, last.Number
	default:
		spec.Rounds = last.Number
	}
}

// isRoundConsumed reports whether an abandoned round must not be attempted again.
func (j *Job) isRoundConsumed(r *Round) bool {
	return r.isVoid() || r.Number > 0 && r.Number <= j.Voided
}

// retryNow makes a job retry its failed run immediately, typically after an operator has fixed the
// cause. It returns false and changes nothing if that is not allowed. For example, a private job
// that cannot resume the failed run must wait for its next scheduled run.
func (s *State) retryNow(j *Job) bool {
	if j.Wakes == 0 || j.Ending.Failed == 0 || s.Ledger.Accounts[j.Name] != nil && !j.Ending.Resumes {
		return false
	}
	j.Wakes = j.Ending.Time
	return true
}
