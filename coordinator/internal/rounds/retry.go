package rounds

import (
	"context"

	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
)

// failureTime returns the current time in Unix milliseconds, for use in a Raft command that may
// make a job fail. A recurring job needs this time to schedule its retry. failureTime returns 0 if
// the job is not recurring. It also returns 0 while some coordinators run an older version, because
// they would reject a command with this time.
func (rs *Rounds) failureTime(s *state.State, job string) int64 {
	j := s.Jobs[job]
	if j == nil || j.MustSpec().EveryMs == 0 || !protocol.RunOutcomes.In(s.Speaks()) {
		return 0
	}
	return rs.Config.Now().UnixMilli()
}

// WhyNoQuorum explains why a job is idle, if the cause is that too few nodes evaluated its last
// run. Otherwise it returns "".
func (rs *Rounds) WhyNoQuorum(ctx context.Context, s *state.State, j *state.Job) string {
	if j.Shown() != state.JobResting || j.Ending.Outcome != state.RunHeld {
		return ""
	}
	return s.WhyTooFew(j, rs.Config.Now(), rs.survey(ctx, s, j, j.MustSpec()).Present)
}
