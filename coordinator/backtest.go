package coordinator

import (
	"choir.example/internal/eval/baseline"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// backtestOf returns the backtest to store with a submitted job. It is only information, so it is
// dropped if the coordinators cannot store it yet. It is also dropped for a masked or private job,
// whose protection does not cover it.
func (c *Coordinator) backtestOf(req *choirv1.SubmitJobRequest) *choirv1.Backtest {
	switch speaks := c.replica.State().Speaks(); {
	case !protocol.BaselineMetrics.In(speaks) || jobspec.Declare(req.Spec).Guarded():
		return nil
	case !protocol.Scorecards.In(speaks):
		return baseline.BacktestOf(req.Backtest).Legacy().Message()
	}
	return req.Backtest
}
