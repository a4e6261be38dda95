package state

import (
	"cmp"
	"crypto/sha256"
	"time"

	"choir.example/internal/reasons"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A recurring job does not give up. If a run fails, or too few nodes judge it, the job rests for a
// short pause that doubles up to every_ms, and tries again. Only a recall, an officer's halt, spent
// budget_rounds and a masked sum that must not be repeated (see Outlasts) end it.

// Outcomes of a recurring job's run.
const (
	RunReleased  = "released"
	RunLost      = "lost"      // its model was judged, and is not good enough
	RunOvertaken = "overtaken" // a person has changed what is served, or has yet to decide
	RunHeld      = "held"      // too few of the nodes behind the served release judged it
	RunFailed    = "failed"
)

// Ending says how the last run of a recurring job has ended. It is empty before protocol V4.
type Ending struct {
	Outcome string `json:",omitempty"`
	// the leader's clock then, and when the first run was due that is still owed, in Unix
	// milliseconds. Held and failed runs leave Owed as it is.
	Time, Owed int64 `json:",omitempty"`

	Failed, Held uint32 `json:",omitempty"` // such runs in a row
	// the job rests in the middle of a failed run. With Resumes it will finish that run, and not
	// begin another; only private jobs do.
	Interrupted, Resumes bool `json:",omitempty"`
}

// maxFirstRetryDelay is the longest pause before the first retry.
const maxFirstRetryDelay = time.Minute

// retryDelay returns how long a job rests after so many runs in a row, in milliseconds.
func retryDelay(spec *choirv1.JobSpec, runs uint32) int64 {
	every := int64(spec.EveryMs)
	return min(min(maxFirstRetryDelay.Milliseconds(), every/8)<<min(runs-1, 30), every)
}

// finishRun makes a job rest after a run that has reached its end.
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

// retryAt makes a job rest until a time. After a trial it owes no run before the next ordinary one
// is due, and keeps to that time.
func (j *Job) retryAt(at, due int64) {
	j.Wakes = max(at, due)
	if due > j.Ending.Time {
		j.Ending.Owed = due
	}
}

func (e Ending) overdueSince(now int64) int64 { return min(cmp.Or(e.Owed, now), now) }

// fail ends a job, or only its run if it recurs. now is the leader's clock in Unix milliseconds.
// Older logs and final failures have none.
func (t *transition) fail(j *Job, spec *choirv1.JobSpec, now int64, reason *reasons.Reason) {
	if now <= 0 || spec.EveryMs == 0 {
		t.end(j, JobFailed, reason)
		return
	}
	e := &j.Ending
	e.Failed, e.Time, e.Owed = e.Failed+1, now, e.overdueSince(now)
	pause := retryDelay(spec, e.Failed)
	if j.Wakes == 0 { // otherwise the run could not even begin
		e.Outcome, e.Held, e.Interrupted = RunFailed, 0, true
		t.record(&audit.JobControlled{Job: j.Name, Action: audit.ActionFail,
			Spec: sha256.Sum256(j.Spec)})
		// A private job's budget has one run in each period. So within the period it only finishes
		// that run, and not even that with shared noise, where every attempt is charged.
		if a := t.Ledger.Accounts[j.Name]; a != nil {
			e.Resumes = pause < int64(spec.EveryMs) && !a.Shared && !j.hasOnlyVoidRounds(spec)
			if !e.Resumes {
				pause = int64(spec.EveryMs)
			}
		}
	}
	due := j.Runs.Due
	if j.Runs.MayTry { // a trial could not begin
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

// resumeRun lets a private job finish its failed run.
func (t *transition) resumeRun(j *Job) {
	j.Wakes, j.Ending.Interrupted, j.Ending.Resumes = 0, false, false
	t.setReason(j, nil)
	j.Forgiven, j.Voids = 0, 0
	if last := j.Current(); last != nil && last.Phase == PhaseAbandoned && !j.isRoundConsumed(last) {
		j.Forgiven = last.Attempt
	}
	t.record(&audit.JobControlled{Job: j.Name, Action: audit.ActionRetry, Spec: sha256.Sum256(j.Spec)})
}

// dropFailedRun takes the rest of a failed run out of spec, before the next run is added. An
// abandoned round's number is used up, because nodes may have answered it for another model. Only
// the statistics of round 0 are tried again, unless they are void.
func (j *Job) dropFailedRun(spec *choirv1.JobSpec) {
	if !j.Ending.Interrupted {
		return
	}
	spec.Rounds, j.Forgiven, j.Voids, j.Unjudged = 0, 0, 0, false
	j.Ending.Interrupted = false
	j.restartFrom(j.Model) // the strategy's state may be what was lost or has diverged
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

// isRoundConsumed reports whether an abandoned round gets no further attempt.
func (j *Job) isRoundConsumed(r *Round) bool {
	return r.isVoid() || r.Number > 0 && r.Number <= j.Voided
}

// retryNow ends the pause after a failed run, for an operator who has removed the cause. It reports
// whether it could: a private job must wait for its next period.
func (s *State) retryNow(j *Job) bool {
	if j.Wakes == 0 || j.Ending.Failed == 0 || s.Ledger.Accounts[j.Name] != nil && !j.Ending.Resumes {
		return false
	}
	j.Wakes = j.Ending.Time
	return true
}
