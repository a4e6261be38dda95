package rounds

import (
	"context"

	"choir.example/internal/state"
)

// endBacktest records the result of a job's backtest, if it has one. The job then trains on all rows.
func (rs *Rounds) endBacktest(ctx context.Context, term uint64, j *state.Job) error {
	return rs.ProposeAsLeader(ctx, state.EndBacktest(j.Name, j.BacktestResult(), term))
}
