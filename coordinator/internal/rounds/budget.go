package rounds

import (
	"context"
	"fmt"
	"slices"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// A private job ends early when too few nodes have enough privacy budget for another round. A
// node's budget has two limits. The federation-wide limit is stored in the replicated state. The
// node owner's own limit is enforced by the node, which reports in its polls when that limit is
// reached.

// budgetError reports that a job's privacy budget does not allow another round.
type budgetError struct{ reason string }

func (e *budgetError) Error() string { return e.reason }

// Today returns the state s with its date set to the current day. A private job trains on the rows
// of recent days, so the date determines which rows its new rounds read.
func (rs *Rounds) Today(s *state.State) *state.State { return s.On(dp.DayOf(rs.Config.Now())) }

// checkBudgets returns a budgetError if some nodes have spent their privacy budgets, and too few
// usable nodes remain for the job to continue.
//
// An offline node counts as usable if it was seen recently. Until `waited` reaches presence.Window,
// all other offline nodes count too, because they may be switching over from a failed coordinator.
func checkBudgets(
	s *state.State, j *state.Job, spec *choirv1.JobSpec, all presence.Statuses, waited time.Duration,
) error {
	if s.Ledger.Accounts[j.Name] == nil || j.LastClosed() == nil {
		return nil
	}
	eligible, spent, able := s.Eligible(spec), 0, 0
	for _, name := range eligible {
		switch one, heard := all[name]; {
		case one.Spent || overBudget(s, spec, name) != "":
			spent++
		case exclusionReason(spec, one) == nil && (heard || waited < presence.Window):
			able++
		}
	}
	if spent == 0 || able >= int(spec.MinimumCohort) {
		return nil
	}
	return &budgetError{fmt.Sprintf("the privacy budget is spent: %d of %d nodes have too little "+
		"left for round %d; only %d can participate, but the minimum cohort is %d",
		spent, len(eligible), j.Passed()+1, able, spec.MinimumCohort)}
}

// invitedExhaustedNode reports whether any node in an attempt's cohort has reported that its
// privacy budget is spent.
func (rs *Rounds) invitedExhaustedNode(
	ctx context.Context, s *state.State, job string, r *state.Round,
) bool {
	if s.Ledger.Accounts[job] == nil {
		return false
	}
	all := rs.presence.Survey(ctx, s, job, 0)
	return slices.ContainsFunc(r.Cohort, func(name string) bool { return all[name].Spent })
}

// endExhausted ends a job whose privacy budget is spent. The job keeps its last model, and releases
// that model if it has not been released yet.
//
// A recurring job is not ended. It waits for the next day's rows, which have their own unspent
// budget.
func (rs *Rounds) endExhausted(ctx context.Context, term uint64, job, reason string) error {
	s := rs.Replica.State()
	switch j := s.Jobs[job]; {
	case j.MustSpec().EveryMs > 0:
		return rs.Replica.WaitForChange(ctx, scheduleCheckInterval)
	case !s.HasNewModel(j):
		return rs.ProposeAsLeader(ctx, rs.endJob(job, state.JobFailed, reasons.Plain(reason), term))
	case jobspec.Publishes(j.MustSpec()):
		return rs.publish(ctx, term, job, reason)
	}
	return rs.ProposeAsLeader(ctx, rs.endJob(job, state.JobFinished, reasons.Plain(reason), term))
}
