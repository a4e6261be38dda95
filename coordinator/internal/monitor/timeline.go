package monitor

import (
	"maps"
	"sync"

	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
)

// Dates holds the times of events, in Unix milliseconds. The state stores few timestamps, so the
// times are derived from the audit log. The log has a timestamp only for each day and for each
// action by a person, so a time may be too early by up to a day.
type Dates struct {
	releases   map[release]int64
	progressed map[string]int64 // by job: the time of the latest round in its first run
	resumed    map[string]int64 // by job: when a person last started or resumed it
	ended      map[string]int64 // by job: when it ended
}

type release struct {
	model   string
	version uint64
}

// releaseTime returns the time when a release was made, or 0 if it is unknown.
func (d Dates) releaseTime(r state.Release) int64 {
	if r.From == 0 && r.Time > 0 { // in a rollback, Time is that of the original release
		return r.Time
	}
	return d.releases[release{r.Model, r.Version}]
}

// Timeline derives [Dates] from the audit log incrementally, reading each record only once. It is
// safe for concurrent use.
type Timeline struct {
	mu    sync.Mutex // guards the fields below
	read  uint64     // number of records read so far
	now   int64      // latest timestamp in the records read
	dates Dates      // a map is never modified once it has been returned to a caller
}

// Dates returns the dates as of state s. If an earlier call passed a newer state, it returns the
// dates as of that state.
func (c *Timeline) Dates(s *state.State) Dates {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.read >= s.Log.Size() {
		return c.dates
	}
	d := c.dates
	c.dates = Dates{cloneTimes(d.releases), cloneTimes(d.progressed), cloneTimes(d.resumed),
		cloneTimes(d.ended)}
	// whether to decode round records; they are numerous and matter only in a first run
	rounds := false
	for _, j := range s.Jobs {
		rounds = rounds || !j.Ended() && s.Owed(j) == 0
	}
	for ; c.read < s.Log.Size(); c.read++ {
		raw := s.Log.Record(c.read)
		// Byte 0 of a record is its version and byte 1 is its kind. Both are below 128, so each
		// takes one byte.
		switch kind := audit.Kind(raw[1]); kind {
		case audit.KindDated, audit.KindActed, audit.KindReleased, audit.KindJobSubmitted,
			audit.KindJobControlled, audit.KindDecision, audit.KindJobEnded, audit.KindRoundClosed:
			if rounds || kind != audit.KindRoundClosed {
				record, _ := audit.Decode(raw) // cannot fail: state.Apply encoded the record
				c.apply(record)
			}
		}
	}
	return c.dates
}

func (c *Timeline) apply(record audit.Record) {
	switch r := record.(type) {
	case *audit.Dated:
		c.now = r.TimeMS
	case *audit.Acted:
		c.now = r.TimeMS
	case *audit.Released:
		c.dates.releases[release{r.Model, r.Version}] = c.now
	case *audit.RoundClosed:
		c.dates.progressed[r.Job] = c.now
	case *audit.JobEnded:
		c.dates.ended[r.Job] = c.now
	case *audit.JobSubmitted:
		c.dates.resumed[r.Job] = c.now
	case *audit.Decision:
		c.dates.resumed[r.Job] = c.now
	case *audit.JobControlled:
		if r.Action == state.ActionResume || r.Action == state.ActionContinue {
			c.dates.resumed[r.Job] = c.now
		}
	}
}

func cloneTimes[K comparable](m map[K]int64) map[K]int64 {
	out := make(map[K]int64, len(m))
	maps.Copy(out, m)
	return out
}
