package coordinator

import (
	"choir.example/internal/data/holdout"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// backtestOf returns the backtest to store with a submitted job. It is dropped for a private job,
// whose epsilon does not cover it.
func (c *Coordinator) backtestOf(req *choirv1.SubmitJobRequest) *choirv1.Backtest {
	if jobspec.Declare(req.Spec).Privacy.Protects() {
		return nil
	}
	return req.Backtest
}

// canBacktest reports whether a job could make its own backtest, and has none from choir try. spec has
// its full schema.
func (c *Coordinator) canBacktest(cmd *choirv1.SubmitJob, spec *choirv1.JobSpec) bool {
	if cmd.Backtest != nil || !c.replica.State().MayBacktest(spec) {
		return false
	}
	schema, err := jobspec.Schema(spec)
	return err == nil && holdout.IsDated(schema)
}

// backtestChange describes a job update that changes only the backtest. It is nil for any other.
func backtestChange(s *state.State, j *state.Job, cmd *choirv1.SubmitJob) []*choirv1.JobChange {
	if !s.ReplacesBacktest(j, cmd) {
		return nil
	}
	how := "replaced for later releases"
	if cmd.Backtest == nil {
		how = "removed from later releases"
	}
	return []*choirv1.JobChange{{Key: "backtest", How: how}}
}
