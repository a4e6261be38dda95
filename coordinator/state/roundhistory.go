package state

import (
	"fmt"
	"slices"

	"choir.example/internal/protocol"
)

// A recurring job never ends, so it drops its oldest rounds whenever a run begins. The audit log
// has all of them.

// keepAttempts is how many attempts at rounds outlast the beginning of a run. A default run of
// trees has at most about 400.
const keepAttempts = 512

// dropOldRounds keeps the rounds whose models are kept, and all attempts at a round or none.
func (t *transition) dropOldRounds(j *Job) {
	if !protocol.EndlessJobs.In(t.Speaks()) || len(j.Rounds) <= keepAttempts {
		return
	}
	first := j.Rounds[len(j.Rounds)-keepAttempts].Number
	if kept := j.Kept(); len(kept) > 0 {
		first = min(first, kept[len(kept)-1].Number)
	}
	n := slices.IndexFunc(j.Rounds, func(r *Round) bool { return r.Number >= first })
	j.Rounds, j.Dropped = slices.Clone(j.Rounds[n:]), j.Dropped+n
}

// Attempts returns how many attempts at rounds the job has ever opened.
func (j *Job) Attempts() int { return j.Dropped + len(j.Rounds) }

// HasDropped reports whether a round is older than all that the job still has. j may be nil.
func (j *Job) HasDropped(round uint64) bool {
	return j != nil && j.Dropped > 0 && round < j.Rounds[0].Number
}

// DroppedNotes says how many rounds the job no longer lists, if any.
func (j *Job) DroppedNotes() []string {
	if j.Dropped == 0 {
		return nil
	}
	return []string{fmt.Sprintf("attempts before round %d, which only the audit log keeps: %d",
		j.Rounds[0].Number, j.Dropped)}
}
