package rounds

import (
	"context"

	"choir.example/internal/reasons"
	"choir.example/internal/state"
)

// failureTime returns the timestamp for a Raft command that may make a job fail. A recurring job
// uses the timestamp to schedule its retry. It is the current time in Unix milliseconds, or 0 if
// the job is not recurring.
func (rs *Rounds) failureTime(s *state.State, job string) int64 {
	j := s.Jobs[job]
	if j == nil || j.MustSpec().EveryMs == 0 {
		return 0
	}
	return rs.Config.Now().UnixMilli()
}

// WhyNoQuorum returns an explanation if a job is idle because too few nodes evaluated its last run.
// Otherwise it returns nil.
func (rs *Rounds) WhyNoQuorum(ctx context.Context, s *state.State, j *state.Job) *reasons.Reason {
	if j.Shown() != state.JobResting || j.Ending.Outcome != state.RunHeld {
		return nil
	}
	return s.WhyTooFew(j, rs.Config.Now(), rs.survey(ctx, s, j, j.MustSpec()).Present)
}
