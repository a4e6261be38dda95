package rounds

import (
	"sync"
	"time"

	"choir.example/coordinator/internal/attempt"
	choirv1 "choir.example/proto/choir/v1"
)

// Openings records the time and Raft term in which this coordinator saw each job's current attempt
// begin. The term is needed because an attempt's time limit restarts when the leader changes.
type Openings struct {
	mu    sync.Mutex // guards byJob
	byJob map[string]Opening
}

// Opening records the time at which this coordinator saw an attempt begin.
type Opening struct {
	id   attempt.ID
	At   time.Time
	term uint64
}

// Note records that the attempt identified by key opened at the given time and in the given Raft
// term.
func (o *Openings) Note(key *choirv1.RoundKey, now time.Time, term uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byJob == nil {
		o.byJob = map[string]Opening{}
	}
	o.byJob[key.Job] = Opening{attempt.Of(key), now, term}
}

// Forget deletes the record of a job's attempt.
func (o *Openings) Forget(job string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.byJob, job)
}

// Of returns the time at which this coordinator saw an attempt begin. It returns the zero Opening
// if the attempt was not recorded.
func (o *Openings) Of(key *choirv1.RoundKey) Opening {
	o.mu.Lock()
	defer o.mu.Unlock()
	if open := o.byJob[key.Job]; open.id == attempt.Of(key) {
		return open
	}
	return Opening{}
}

// RemainingMs returns the maximum number of milliseconds that a node has left for an attempt.
// The result is at least 1, because 0 means unknown.
func (rs *Rounds) RemainingMs(job *choirv1.JobSpec, key *choirv1.RoundKey) uint64 {
	// An attempt can be extended up to job.LongestMs, but usually ends earlier.
	whole := max(job.DurationMs, job.LongestMs)
	open := rs.Openings.Of(key)
	// A round that admits devices stays open beyond its duration while it has too few updates.
	if j := rs.Replica.State().Jobs[key.Job]; j != nil && j.Declared().ChecksIn() {
		return whole
	}
	if open.At.IsZero() || open.term != rs.Replica.Term() {
		return whole
	}
	gone := uint64(max(0, rs.Config.Now().Sub(open.At)) / time.Millisecond)
	return max(1, whole-min(gone, whole))
}
