package monitor

import (
	"maps"
	"sync"

	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
)

// Dates holds the times of events, in Unix milliseconds. The state stores few times, so they are
// derived from the audit log, which has a timestamp for each day and for each action by a person. A
// time may therefore be too early, by less than a day.
type Dates struct {
	releases   map[release]int64
	progressed map[string]int64 // by job: the latest round of its first run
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
	dates Dates      // its maps are never modified after they have been returned
}

// Dates returns the dates as of state s, or as of a later state if an earlier call has passed one.
func (c *Timeline) Dates(s *state.State) Dates {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.read >= s.Log.Size() {
		return c.dates
	}
	d := c.dates
	c.dates = Dates{cloneTimes(d.releases), cloneTimes(d.progressed), cloneTimes(d.resumed),
		cloneTimes(d.ended)}
	rounds := false // most records are about rounds, and those matter only in a job's first run
	for _, j := range s.Jobs {
		rounds = rounds || !j.Ended() && s.Owed(j) == 0
	}
	for ; c.read < s.Log.Size(); c.read++ {
		raw := s.Log.Record(c.read)
		// byte 0 is the version, byte 1 the kind; both are below 128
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
