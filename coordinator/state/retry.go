package state

import (
	"cmp"
	"crypto/sha256"
	"time"

	"choir.example/internal/reasons"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A recurring job keeps retrying. If a run fails, or too few nodes evaluate it, the job waits and
// tries again. The delay grows exponentially, up to every_ms. The job ends only in these cases:
//
//   - its model is recalled;
//   - an officer halts it;
//   - its nodes have used up their budget_rounds;
//   - continuing would repeat a masked sum and could expose a node (see Outlasts).

// Outcomes of a recurring job's run.
const (
	RunReleased  = "released"
	RunLost      = "lost"      // the model was evaluated and was not good enough
	RunOvertaken = "overtaken" // a person changed the served release, or must decide on it
	RunHeld      = "held"      // too few of the earlier evaluators evaluated the new model
	RunFailed    = "failed"
)

// Ending describes how the last run of a recurring job ended. It is empty before protocol version
// 4.
type Ending struct {
	Outcome string `json:",omitempty"`
	// Time is the leader's clock when the run ended. Owed is the due time of the oldest run that
	// has not been completed; it does not advance if a run ends as RunHeld or RunFailed. Both are
	// in Unix milliseconds.
	Time, Owed int64 `json:",omitempty"`

	Failed, Held uint32 `json:",omitempty"` // consecutive runs that ended as RunFailed and RunHeld
	// Interrupted is true if the job is idle because a run failed part of the way through. Resumes
	// is true if the job will finish that run instead of starting a new one; only private jobs do
	// so.
	Interrupted, Resumes bool `json:",omitempty"`
}

// maxFirstRetryDelay is the maximum delay before the first retry.
const maxFirstRetryDelay = time.Minute

// retryDelay returns how long a job waits before a retry, in milliseconds. The runs argument is the
// number of consecutive runs that ended as RunFailed or RunHeld.
func retryDelay(spec *choirv1.JobSpec, runs uint32) int64 {
	every := int64(spec.EveryMs)
	return min(min(maxFirstRetryDelay.Milliseconds(), every/8)<<min(runs-1, 30), every)
}

// finishRun records the outcome of a run that completed all its rounds, and schedules the job's
// next run.
func (t *transition) finishRun(
	j *Job, spec *choirv1.JobSpec, now int64, outcome string, reason *reasons.Reason,
) {
	if outcome != RunHeld {
		t.endRun(j, spec, now, reason)
		if t.tracksRunOutcomes() {
			j.Ending = Ending{Outcome: outcome, Time: now, Owed: j.Wakes}
		}
		return
	}
	t.beginRest(j, spec, now, reason)
	j.Ending = Ending{Outcome: outcome, Time: now, Owed: j.Ending.overdueSince(now),
		Held: j.Ending.Held + 1}
	j.retryAt(now+retryDelay(spec, j.Ending.Held), j.Runs.Due)
}

// retryAt schedules a job's next run for the later of two times. The first (at) is the time of the
// retry. The second (due) is set only after a trial, and is the time of the next scheduled run.
func (j *Job) retryAt(at, due int64) {
	j.Wakes = max(at, due)
	if due > j.Ending.Time {
		j.Ending.Owed = due
	}
}

func (e Ending) overdueSince(now int64) int64 { return min(cmp.Or(e.Owed, now), now) }

// fail ends a job as failed. For a recurring job, it ends only the current run and schedules a
// retry.
//
// The now argument is the leader's clock in Unix milliseconds. It is 0 for a permanent failure and
// in older logs, and fail then ends even a recurring job.
func (t *transition) fail(j *Job, spec *choirv1.JobSpec, now int64, reason *reasons.Reason) {
	if now <= 0 || spec.EveryMs == 0 {
		t.end(j, JobFailed, reason)
		return
	}
	e := &j.Ending
	e.Failed, e.Time, e.Owed = e.Failed+1, now, e.overdueSince(now)
	pause := retryDelay(spec, e.Failed)
	if j.Wakes == 0 { // otherwise the run failed before it started
		e.Outcome, e.Held, e.Interrupted = RunFailed, 0, true
		t.record(&audit.JobControlled{Job: j.Name, Action: audit.ActionFail,
			Spec: sha256.Sum256(j.Spec)})
		// A private job's budget covers one run per period. Until the next period, the job may
		// therefore finish the failed run, but not start a new one. A job with shared noise may not
		// even finish the run, because each of its attempts is charged.
		if a := t.Ledger.Accounts[j.Name]; a != nil {
			e.Resumes = pause < int64(spec.EveryMs) && !a.Shared && !j.hasOnlyVoidRounds(spec)
			if !e.Resumes {
				pause = int64(spec.EveryMs)
			}
		}
	}
	due := j.Runs.Due
	if j.Runs.MayTry { // a trial failed to start
		due = j.Wakes
	}
	j.retryAt(now+pause, due)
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

// dropFailedRun removes the remaining rounds of a failed run from spec, before the next run is
// added. The number of an abandoned round is not reused, because nodes may already have sent
// updates under that number for a different model. Only the statistics round 0 is retried, unless
// it is void.
func (j *Job) dropFailedRun(spec *choirv1.JobSpec) {
	if !j.Ending.Interrupted {
		return
	}
	spec.Rounds, j.Forgiven, j.Voids, j.Unjudged = 0, 0, 0, false
	j.Ending.Interrupted = false
	j.restartFrom(j.Model) // discard the strategy's state, which may be lost or diverged
	switch last := j.Current(); {
	case last == nil:
	case last.Phase == PhaseAbandoned && last.Number == 0:
		j.Forgiven = last.Attempt
	case last.Phase == PhaseAbandoned:
		spec.Rounds, j.Voided = last.Number, last.Number
	default:
		spec.Rounds = last.Number
	}
}

// isRoundConsumed reports whether an abandoned round must not be attempted again.
func (j *Job) isRoundConsumed(r *Round) bool {
	return r.isVoid() || r.Number > 0 && r.Number <= j.Voided
}

// retryNow makes the retry of a failed run due immediately, after an operator has fixed the cause.
// It reports whether that was allowed: a private job that cannot resume its run must wait for its
// next period.
func (s *State) retryNow(j *Job) bool {
	if j.Wakes == 0 || j.Ending.Failed == 0 || s.Ledger.Accounts[j.Name] != nil && !j.Ending.Resumes {
		return false
	}
	j.Wakes = j.Ending.Time
	return true
}
