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
	RunReleased = "released"
	RunLost     = "lost" // the model was evaluated and was not good enough
	// RunOvertaken means that the model was not released, whatever its metrics. Either a person
	// changed the served release during the run, or a person must first decide on that release.
	RunOvertaken = "overtaken"
	// RunHeld means that the model was not released because too few nodes evaluated it, compared
	// with the nodes that evaluated earlier releases.
	RunHeld   = "held"
	RunFailed = "failed"
)

// Ending describes how the last run of a recurring job ended. It is empty before protocol version
// 4.
type Ending struct {
	Outcome string `json:",omitempty"`
	// Time is the leader's clock when the run ended. Owed is the time at which the next successful
	// run is due. Owed stays unchanged if a run ends as RunHeld or RunFailed, so it shows how long
	// the job has been overdue. Both are in Unix milliseconds.
	Time, Owed int64 `json:",omitempty"`

	// Failed is the number of consecutive runs that ended as RunFailed. Held is the same count for
	// RunHeld.
	Failed, Held uint32 `json:",omitempty"`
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

// retryAt schedules a job's retry for the time in the at argument. If the unsuccessful run was a
// trial, the due argument is the time of the next regular run, and the job waits at least until
// then. Otherwise due is 0.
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
// The now argument is the leader's clock in Unix milliseconds. If it is 0, even a recurring job
// ends. Callers pass 0 for a permanent failure, and commands from older versions of choir have no
// time.
func (t *transition) fail(j *Job, spec *choirv1.JobSpec, now int64, reason *reasons.Reason) {
	if now <= 0 || spec.EveryMs == 0 {
		t.end(j, JobFailed, reason)
		return
	}
	e := &j.Ending
	e.Failed, e.Time, e.Owed = e.Failed+1, now, e.overdueSince(now)
	pause := retryDelay(spec, e.Failed)
	// Wakes is 0 if a run was in progress. Otherwise the job was idle and its next run failed to
	// start, so there is no interrupted run to record.
	if j.Wakes == 0 {
		e.Outcome, e.Held, e.Interrupted = RunFailed, 0, true
		t.record(&audit.JobControlled{Job: j.Name, Action: audit.ActionFail,
			Spec: sha256.Sum256(j.Spec)})
		// A private job's budget covers only one run per interval (every_ms). Within that interval,
		// the job may resume the failed run but must not start a new one. If the nodes share the
		// task of adding noise (a.Shared), every attempt spends budget, so the job may not even
		// resume.
		if a := t.Ledger.Accounts[j.Name]; a != nil {
			e.Resumes = pause < int64(spec.EveryMs) && !a.Shared && !j.hasOnlyVoidRounds(spec)
			if !e.Resumes {
				pause = int64(spec.EveryMs)
			}
		}
	}
	due := j.Runs.Due
	// The job failed while it was starting a trial. Wakes still holds the time of the next regular
	// run, so keep that time.
	if j.Runs.MayTry {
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

// dropFailedRun prepares a job for a new run after a failed one. It lowers spec.Rounds to remove
// the rounds that the failed run did not reach.
//
// If the failed run abandoned a round, the new run starts at the next round number. Nodes may
// already have sent updates for a different model under the abandoned number. Round 0 is the
// exception, because it collects the statistics that all later rounds need. It is attempted again
// unless it is void.
func (j *Job) dropFailedRun(spec *choirv1.JobSpec) {
	if !j.Ending.Interrupted {
		return
	}
	spec.Rounds, j.Forgiven, j.Voids, j.Unjudged = 0, 0, 0, false
	j.Ending.Interrupted = false
	// Keep the model but discard the strategy's state. That state may have caused the failure,
	// because its blob may be lost or its values may have diverged.
	j.restartFrom(j.Model)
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
