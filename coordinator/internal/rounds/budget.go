package rounds

import (
	"context"
	"fmt"
	"slices"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// A private job ends early when too few nodes have enough privacy budget for another round. The
// federation's cap is in the replicated state; nodes report their owners' limits in their polls.

// budgetError reports that a job's privacy budget does not allow another round.
type budgetError struct{ reason string }

func (e *budgetError) Error() string { return e.reason }

// Today returns the state s as of the current day. The day determines which periods (days of rows)
// the new rounds of a private job read.
func (rs *Rounds) Today(s *state.State) *state.State { return s.On(dp.DayOf(rs.Config.Now())) }

// checkBudgets returns a budgetError if some nodes' privacy budgets have run out in the middle of a
// job and too few other nodes remain. An absent node counts as remaining if it was seen recently.
// Until the round has waited for presence.Window, nodes that have not been seen count too, because
// they may be switching from a failed coordinator.
func checkBudgets(
	s *state.State, j *state.Job, spec *choirv1.JobSpec, all presence.Statuses, waited time.Duration,
) error {
	if s.Ledger.Accounts[j.Name] == nil || lastClosed(j) == nil {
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

// invitedExhaustedNode reports whether an attempt invited a node whose budget turned out to be
// spent.
func (rs *Rounds) invitedExhaustedNode(
	ctx context.Context, s *state.State, job string, r *state.Round,
) bool {
	if s.Ledger.Accounts[job] == nil {
		return false
	}
	all := rs.presence.Survey(ctx, s, job, 0)
	return slices.ContainsFunc(r.Cohort, func(name string) bool { return all[name].Spent })
}

// endExhausted ends a job whose privacy budget is spent. The job keeps its last model, which is
// released if it is new. A recurring job waits instead, because the days whose budget is spent will
// eventually leave its window.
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
