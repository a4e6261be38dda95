package rounds

import (
	"context"
	"errors"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// HasWork reports whether a job has work for the leader. An open round is always completed; a new
// round starts only while the job is running.
func HasWork(j *state.Job) bool {
	return j.Active() != nil || !j.Ended() && j.State == state.JobRunning && !j.Stopping
}

// RunJob runs a job's rounds and then publishes its release, for as long as this coordinator is the
// leader. It returns when the job ends, pauses or stops.
func (rs *Rounds) RunJob(ctx context.Context, term uint64, job string) {
	log, lastLogged := rs.Config.Log.With("job", job), ""
	defer func() { rs.vectors.prune(rs.Replica.State()) }()
	defer rs.preparations.forget(job)
	defer rs.dropKept(job)
	for ctx.Err() == nil {
		j := rs.Replica.State().Jobs[job]
		if !HasWork(j) {
			return
		}
		spec := j.MustSpec()
		var err error
		tooLarge := rs.Memory.Fits(j)
		switch _, _, more := j.Next(spec); {
		case j.Active() != nil && j.Active().BelowFloor():
			err = abandonf("the round began before the coordinators were upgraded")
		case rs.updateIsDue(rs.Replica.State(), j):
			err = rs.ProposeAsLeader(ctx, state.BeginUpdate(job, rs.Config.Now().UnixMilli(), term))
		case j.Wakes > 0:
			// The job is waiting for its next run. A change to its settings may have replaced a
			// public dataset, so free the cached text embeddings that are no longer needed.
			rs.vectors.prune(rs.Replica.State())
			rs.dropKept(job)
			err = rs.awaitNextRun(ctx, term, j)
		case tooLarge != nil && (more || j.Active() != nil || jobspec.Publishes(spec)):
			// The job does not fit in this coordinator's memory, so it fails. An operator can
			// continue it later.
			err = abandon(tooLarge)
		case more || j.Active() != nil:
			if err = rs.checkFutile(j, spec); err == nil {
				err = rs.round(ctx, term, job)
			}
			if spent := (*budgetError)(nil); errors.As(err, &spent) {
				err = rs.endExhausted(ctx, term, job, spent.reason)
			}
		case j.IsBacktesting():
			err = rs.endBacktest(ctx, term, j)
		case jobspec.Publishes(spec):
			err = rs.publish(ctx, term, job, "")
		case j.IsQuery():
			err = rs.ProposeAsLeader(ctx,
				rs.endJob(job, state.JobFinished, reasons.Plain("the query is complete"), term))
		default:
			err = rs.ProposeAsLeader(ctx,
				rs.endJob(job, state.JobFinished, reasons.Plain("the job does not publish a release"), term))
		}
		if err == nil || ctx.Err() != nil || errors.Is(err, state.ErrStale) {
			lastLogged = ""
			continue
		}
		if text := err.Error(); text != lastLogged { // Do not log the same error twice in a row.
			lastLogged = text
			log.Warn("round did not complete", "error", err)
		}
		rs.handleFailure(ctx, term, job, err)
	}
}

// endJob returns the command that ends a job.
func (rs *Rounds) endJob(job, end string, reason *reasons.Reason, term uint64) *choirv1.Command {
	c := &choirv1.EndJob{Job: job, State: end, Term: term}
	c.Reason, c.Cause = encodeReason(reason)
	return &choirv1.Command{Body: &choirv1.Command_EndJob{EndJob: c}}
}

// handleFailure handles an error from running a job. If the error is permanent, it abandons the
// active round or ends the job. Otherwise it waits briefly before the caller retries.
func (rs *Rounds) handleFailure(ctx context.Context, term uint64, job string, cause error) {
	var err error
	s := rs.Today(rs.Replica.State())
	r := s.Jobs[job].Active()
	var reason *abandonError
	switch {
	case errors.Is(cause, state.ErrBudget) && HasWork(s.Jobs[job]) && s.BudgetSpent(s.Jobs[job]) != "":
		// Another job has used up the remaining privacy budget. Nothing needs to be done here,
		// because RunJob detects this when it retries, and calls endExhausted.
	case r != nil && errors.As(cause, &reason):
		c := &choirv1.AbandonRound{Key: r.Key(job), Term: r.Term,
			Spent: rs.invitedExhaustedNode(ctx, s, job, r), TimeMs: rs.failureTime(s, job)}
		c.Reason, c.Cause = encodeReason(abandonReason(cause))
		if excused := (*uncountedError)(nil); errors.As(cause, &excused) {
			c.Waits, c.Skip, c.Wrapped = excused.waits, excused.skip, excused.wrapped
		} else {
			c.Waits = rs.invitedPreparingNodes(ctx, s, s.Jobs[job], r)
		}
		err = rs.ProposeAsLeader(ctx,
			&choirv1.Command{Body: &choirv1.Command_AbandonRound{AbandonRound: c}})
	// The round could not open because too few nodes have privacy budget left, and waiting will not
	// help. End the job, even if it is a recurring job.
	case r == nil && errors.Is(cause, state.ErrBudget):
		err = rs.ProposeAsLeader(ctx, rs.endJob(job, state.JobFailed, abandonReason(cause), term))
	case r == nil && errors.As(cause, &reason):
		end := rs.endJob(job, state.JobFailed, abandonReason(cause), term)
		end.GetEndJob().TimeMs = rs.failureTime(s, job)
		err = rs.ProposeAsLeader(ctx, end)
	default:
		err = rs.Replica.WaitForChange(ctx, 200*time.Millisecond)
	}
	if err != nil && ctx.Err() == nil {
		rs.Config.Log.Warn("cannot record the failure of a round", "job", job, "error", err)
	}
}
