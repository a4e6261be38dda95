package state

import (
	"fmt"
	"slices"

	"choir.example/internal/protocol"
)

// A recurring job never ends, so its oldest rounds are dropped from the state whenever a run
// starts. The audit log still records every round.

// keepAttempts is the number of recent attempts that stay in Job.Rounds when a new run starts. It
// is large enough for one run of a tree model with default settings, which has at most about 400
// attempts.
const keepAttempts = 512

// dropOldRounds removes old attempts from j.Rounds. It keeps the newest attempts (at least
// keepAttempts of them), and every round whose model file the job still stores. All attempts of a
// round are kept or removed together.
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

// Attempts returns the total number of attempts that the job has opened, including dropped ones.
func (j *Job) Attempts() int { return j.Dropped + len(j.Rounds) }

// HasDropped reports whether a round is so old that it has been dropped from j.Rounds. j may be
// nil.
func (j *Job) HasDropped(round uint64) bool {
	return j != nil && j.Dropped > 0 && round < j.Rounds[0].Number
}

// DroppedNotes returns a note on how many attempts have been dropped from j.Rounds, or nil if none
// have.
func (j *Job) DroppedNotes() []string {
	if j.Dropped == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the attempts before round %d (%d in total) are listed only in the "+
		"audit log",
		j.Rounds[0].Number, j.Dropped)}
}
