package monitor

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"sync"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Dates holds the times of events, in Unix milliseconds. The state stores few timestamps, so the
// times are derived from the audit log. The log has a timestamp only for each day and for each
// action by a person, so a time may be too early by up to a day. For a release or the end of a job,
// the end of the preceding round is used if it is known and later.
type Dates struct {
	releases map[release]int64
	// progressed holds the time of each job's latest closed round, keyed by job name. It is used
	// only during a job's first run.
	progressed map[string]int64
	// `resumed` maps each job's name to the time when a person last started or resumed the job.
	resumed map[string]int64
	ended   map[string]int64 // ended holds the time when each job ended, keyed by job name.
	// evaluations lists each job's attempts at evaluation rounds, oldest first. The state does not
	// keep the nodes of old rounds.
	evaluations map[string][]evaluation
}

type evaluation struct {
	round  uint64
	cohort state.Digest // digest of the invited nodes' names
}

// evaluators identifies the nodes that were invited to evaluate the run with the given round.
func (d Dates) evaluators(job string, round uint64) state.Digest {
	var found evaluation
	for _, e := range slices.Backward(d.evaluations[job]) {
		if e.round < round {
			break
		}
		if e.round != found.round { // only a round's last attempt counts
			found = e
		}
	}
	return found.cohort
}

type release struct {
	model   string
	version uint64
}

// ReleaseTime returns the time when a release was made, or 0 if it is unknown.
func (d Dates) ReleaseTime(r state.Release) int64 {
	// Use r.Time unless the release is a rollback (r.From is not 0). For a rollback, r.Time is the
	// time of the original release, so the rollback's own time must come from the audit log.
	if r.From == 0 && r.Time > 0 {
		return r.Time
	}
	return d.releases[release{r.Model, r.Version}]
}

// Timeline derives [Dates] from the audit log incrementally, reading each record only once. It is
// safe for concurrent use.
type Timeline struct {
	mu   sync.Mutex // guards the fields below
	read uint64     // number of audit records read so far
	now  int64      // latest timestamp in the audit records read so far
	// The `dates` field holds the latest result of Timeline.Dates. Callers may still be reading its
	// maps, so the maps are copied before they are updated.
	dates Dates
}

// Dates returns the times of the events in the audit log of state s. If an earlier call passed a
// state that is newer than s, the result also includes the events of that newer state.
func (c *Timeline) Dates(s *state.State) Dates {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.read >= s.Log.Size() {
		return c.dates
	}
	d := c.dates
	c.dates = Dates{cloneMap(d.releases), cloneMap(d.progressed), cloneMap(d.resumed),
		cloneMap(d.ended), cloneMap(d.evaluations)}
	// Decode the audit records of closed rounds only if some job is in its first run. There are
	// many such records, and only a first run needs their times.
	rounds := false
	for _, j := range s.Jobs {
		rounds = rounds || !j.Ended() && s.Owed(j) == 0
	}
	for ; c.read < s.Log.Size(); c.read++ {
		raw := s.Log.Record(c.read)
		// Read the audit record's kind without decoding the whole record. A record starts with its
		// version and its kind, which take one byte each because both are varints below 128.
		switch kind := audit.Kind(raw[1]); kind {
		case audit.KindDated, audit.KindActed, audit.KindReleased, audit.KindJobSubmitted,
			audit.KindJobControlled, audit.KindDecision, audit.KindJobEnded, audit.KindRoundClosed,
			audit.KindRoundOpened:
			if rounds || kind != audit.KindRoundClosed {
				record, _ := audit.Decode(raw) // cannot fail: state.Apply encoded the record
				c.apply(s, record)
			}
		}
	}
	return c.dates
}

func (c *Timeline) apply(s *state.State, record audit.Record) {
	switch r := record.(type) {
	case *audit.Dated:
		c.now = r.TimeMS
	case *audit.Acted:
		c.now = r.TimeMS
	case *audit.Released:
		made, _ := s.Release(r.Model, r.Version)
		trained := lastRoundEnd(s.Jobs[made.Job], made.Index)
		c.dates.releases[release{r.Model, r.Version}] = max(c.now, trained)
	case *audit.RoundOpened:
		if choirv1.RoundKind(r.RoundKind) == choirv1.RoundKind_ROUND_KIND_EVALUATE {
			c.dates.evaluations[r.Job] = append(c.dates.evaluations[r.Job],
				evaluation{r.Round, sha256.Sum256([]byte(strings.Join(r.Cohort, " ")))})
		}
	case *audit.RoundClosed:
		c.dates.progressed[r.Job] = c.now
	case *audit.JobEnded:
		c.dates.ended[r.Job] = max(c.now, lastRoundEnd(s.Jobs[r.Job], s.Index))
	case *audit.JobSubmitted:
		delete(c.dates.evaluations, r.Job)
		c.dates.resumed[r.Job] = c.now
	case *audit.Decision:
		c.dates.resumed[r.Job] = c.now
	case *audit.JobControlled:
		if r.Action == state.ActionResume || r.Action == state.ActionContinue {
			c.dates.resumed[r.Job] = c.now
		}
	}
}

// lastRoundEnd returns the end time of the job's last round up to the given Raft index. It returns
// 0 if the time is unknown or j is nil.
func lastRoundEnd(j *state.Job, index uint64) int64 {
	if j == nil {
		return 0
	}
	for _, r := range slices.Backward(j.Rounds) {
		if r.Over() && r.Ended <= index && r.Time != nil {
			return r.Time.Ended
		}
	}
	return 0
}

func cloneMap[K comparable, V any](m map[K]V) map[K]V {
	out := make(map[K]V, len(m))
	maps.Copy(out, m)
	return out
}
