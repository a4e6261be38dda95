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

// A private job ends early when too few nodes can pay for another round. The log knows the
// federation's cap; nodes report their owners' limits in their polls.

// budgetError says why a job's privacy budget allows no further round.
type budgetError struct{ reason string }

func (e *budgetError) Error() string { return e.reason }

// Today returns a state as it judges rounds that open now: the day decides the windows of jobs.
func (rs *Rounds) Today(s *state.State) *state.State { return s.On(dp.DayOf(rs.Config.Now())) }

// checkBudgets returns a budgetError if budgets ran out in the middle of a job, and the other nodes
// are too few. A node that is away counts if it was heard lately. So does any other at first,
// because it may be coming from a coordinator that died.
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
	return &budgetError{fmt.Sprintf("the privacy budget is spent: %d of %d nodes cannot pay for "+
		"round %d, %d can take part, and the minimum cohort is %d",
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

// endExhausted ends a job whose privacy budget is spent. Its last model stands, and is released if
// it is new. A recurring job waits instead: its spent days leave the window.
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
