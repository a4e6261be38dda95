package rounds

import (
	"sync"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// Openings remembers when this coordinator saw each job's open attempt, and under which leader. A
// new leader starts the attempt's time again.
type Openings struct {
	mu    sync.Mutex // guards byJob
	byJob map[string]Opening
}

type Opening struct {
	id   attempt.ID
	At   time.Time
	term uint64
}

func (o *Openings) Note(key *choirv1.RoundKey, now time.Time, term uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byJob == nil {
		o.byJob = map[string]Opening{}
	}
	o.byJob[key.Job] = Opening{attempt.Of(key), now, term}
}

func (o *Openings) Forget(job string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.byJob, job)
}

// Of returns when an attempt was seen to open, or a zero Opening.
func (o *Openings) Of(key *choirv1.RoundKey) Opening {
	o.mu.Lock()
	defer o.mu.Unlock()
	if open := o.byJob[key.Job]; open.id == attempt.Of(key) {
		return open
	}
	return Opening{}
}

// RemainingMs returns how many milliseconds a node that speaks a protocol version has at most for
// an attempt. It returns at least 1, as 0 means unknown.
func (rs *Rounds) RemainingMs(job *choirv1.JobSpec, key *choirv1.RoundKey, speaks uint32) uint64 {
	whole := job.DurationMs
	if protocol.ExtendedAttempts.In(speaks) {
		// an older node would not hear that the attempt is over
		whole = max(whole, job.LongestMs)
	}
	open := rs.Openings.Of(key)
	if open.At.IsZero() || open.term != rs.Replica.Term() {
		return whole
	}
	gone := uint64(max(0, rs.Config.Now().Sub(open.At)) / time.Millisecond)
	return max(1, whole-min(gone, whole))
}
