package rounds

import (
	"context"

	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
)

// failureTime returns the time for a command that may make a job fail, from which a recurring job
// then rests. It is 0 for other jobs, and as long as older coordinators would refuse it.
func (rs *Rounds) failureTime(s *state.State, job string) int64 {
	j := s.Jobs[job]
	if j == nil || j.MustSpec().EveryMs == 0 || !protocol.RunOutcomes.In(s.Speaks()) {
		return 0
	}
	return rs.Config.Now().UnixMilli()
}

// WhyNoQuorum says why a job whose last run had too few judges rests on, empty if it does not.
func (rs *Rounds) WhyNoQuorum(ctx context.Context, s *state.State, j *state.Job) string {
	if j.Shown() != state.JobResting || j.Ending.Outcome != state.RunHeld {
		return ""
	}
	return s.WhyTooFew(j, rs.Config.Now(), rs.survey(ctx, s, j, j.MustSpec()).Present)
}
