package monitor

import (
	"maps"
	"sync"

	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
)

// Dates says when things happened, in Unix milliseconds. The state has few times, but the audit log
// dates each day and each person's act. So a date may be early, by less than a day.
type Dates struct {
	releases   map[release]int64
	progressed map[string]int64 // by job: the last round of its first run
	resumed    map[string]int64 // by job: when a person last started it, or let it go on
	ended      map[string]int64 // by job
}

type release struct {
	model   string
	version uint64
}

// releaseTime returns when a release was made, 0 if that is unknown.
func (d Dates) releaseTime(r state.Release) int64 {
	if r.From == 0 && r.Time > 0 { // a rollback has the time of its model
		return r.Time
	}
	return d.releases[release{r.Model, r.Version}]
}

// Timeline reads dates from the audit log, each record once. It is safe for concurrent use.
type Timeline struct {
	mu    sync.Mutex // guards the fields below
	read  uint64     // number of records
	now   int64      // the last date among them
	dates Dates      // its maps never change once they have been returned
}

// Dates returns the dates up to a state, or up to a later one that it has seen.
func (c *Timeline) Dates(s *state.State) Dates {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.read >= s.Log.Size() {
		return c.dates
	}
	d := c.dates
	c.dates = Dates{cloneTimes(d.releases), cloneTimes(d.progressed), cloneTimes(d.resumed),
		cloneTimes(d.ended)}
	rounds := false // most records are rounds, which matter only in a first run
	for _, j := range s.Jobs {
		rounds = rounds || !j.Ended() && s.Owed(j) == 0
	}
	for ; c.read < s.Log.Size(); c.read++ {
		raw := s.Log.Record(c.read)
		switch kind := audit.Kind(raw[1]); kind { // follows the version; both are below 128
		case audit.KindDated, audit.KindActed, audit.KindReleased, audit.KindJobSubmitted,
			audit.KindJobControlled, audit.KindDecision, audit.KindJobEnded, audit.KindRoundClosed:
			if rounds || kind != audit.KindRoundClosed {
				record, _ := audit.Decode(raw) // Apply has encoded it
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
