package coordinator

import (
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// backtestOf returns the backtest to store with a submitted job. It is dropped for a masked or
// private job, whose protection does not cover it.
func (c *Coordinator) backtestOf(req *choirv1.SubmitJobRequest) *choirv1.Backtest {
	if jobspec.Declare(req.Spec).Guarded() {
		return nil
	}
	return req.Backtest
}
