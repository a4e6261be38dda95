package rounds

import (
	"context"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/coordinator/state"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// endBacktest records the result of a job's backtest, if it has one. The job then trains on all rows.
func (rs *Rounds) endBacktest(ctx context.Context, term uint64, j *state.Job) error {
	return rs.ProposeAsLeader(ctx, state.EndBacktest(j.Name, j.BacktestResult(), term))
}

// CannotHoldOut reports whether a node is too old for a backtest, and would train on all its rows. A
// node of unknown version has 0.
func CannotHoldOut(speaks uint32) bool { return speaks > 0 && !protocol.OwnBacktests.In(speaks) }

// mustSkipBacktest reports whether a backtest would need a node that cannot take part. The job then
// makes none, so that it never waits for an upgrade.
func mustSkipBacktest(s *state.State, j *state.Job, spec *choirv1.JobSpec, all presence.Statuses) bool {
	if !j.IsBacktesting() {
		return false
	}
	for _, name := range s.Eligible(spec) {
		if one := all[name]; one.Present() && exclusionReason(spec, one) == nil && CannotHoldOut(one.Protocol) {
			return true
		}
	}
	return false
}
