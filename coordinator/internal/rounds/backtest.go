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
	return j.IsBacktesting() && olderNode(s, spec, all, protocol.OwnBacktests) != ""
}

// olderNode returns an online node that a job would invite and that lacks a feature, or "".
func olderNode(s *state.State, spec *choirv1.JobSpec, all presence.Statuses, f protocol.Feature) string {
	for _, name := range s.Eligible(spec) {
		one := all[name]
		if one.Present() && exclusionReason(spec, one) == nil && one.Protocol > 0 && !f.In(one.Protocol) {
			return name
		}
	}
	return ""
}
