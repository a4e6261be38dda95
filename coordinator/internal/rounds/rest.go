package rounds

import (
	"context"
	"time"

	"choir.example/coordinator/state"
)

// restingAgain is how often the leader checks whether a job's rest is over, as the clock may be
// changed meanwhile.
const restingAgain = time.Second

// rest waits, and starts a resting job's training again when this coordinator's clock says so.
func (rs *Rounds) rest(ctx context.Context, term uint64, j *state.Job) error {
	now := rs.Config.Now().UnixMilli()
	if now < j.Wakes {
		return rs.Replica.Pause(ctx, restingAgain)
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return err
	}
	cmd := state.Again(j.Name, now, term)
	if cmd.GetControlJob().Baseline, err = rs.baseline(ctx, p); err != nil {
		return err
	}
	return rs.ProposeAsLeader(ctx, cmd)
}
