package jobfile

import (
	"context"

	"choir.example/internal/eval/baseline"
	"choir.example/internal/protocol"
)

// negotiateBacktest removes the fields for which older coordinators would refuse the job.
func (s *Submission) negotiateBacktest(ctx context.Context, to Federation) error {
	b := baseline.BacktestOf(s.Backtest)
	if b == b.Legacy() {
		return nil
	}
	fleet, err := to.NodesBelowProtocol(ctx, protocol.Scorecards.Version())
	if err == nil && !protocol.Scorecards.In(fleet.Protocol) {
		s.Backtest = b.Legacy().Message()
	}
	return err
}
