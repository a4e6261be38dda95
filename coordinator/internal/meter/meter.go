// Package meter counts the bytes that a coordinator exchanges with nodes for each job, and caches
// the counts that other coordinators report. It stores nothing on disk: the leader includes the
// readings in its Raft commands, and package tally adds them up.
package meter

import (
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Meter holds the per-job traffic counters of one coordinator. It is safe for concurrent use.
type Meter struct {
	name    string
	process uint64
	state   func() *state.State

	mu    sync.Mutex // guards byJob and each Counter's peerReadings
	byJob map[string]*Counter
}

// Counter counts the traffic of one job in bytes. Calling Add on a nil Counter does nothing.
type Counter struct {
	up, down atomic.Uint64
	// peerReadings holds the latest byte counts that the other coordinators have reported for the
	// job, keyed by coordinator name.
	peerReadings map[string]*choirv1.TrafficReading
}

// New returns a meter for the named coordinator. The function s must return the current replicated
// state.
func New(name string, s func() *state.State) *Meter {
	return &Meter{name: name, process: rand.Uint64(), state: s, byJob: map[string]*Counter{}}
}

// Of returns the traffic counter of a job. It returns nil if the job does not exist, and under
// central noise, where sizes and times must not be published.
func (m *Meter) Of(job string) *Counter {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.state()
	if s.Jobs[job] == nil || s.Jobs[job].Declared().Central() {
		return nil
	}
	if m.byJob[job] == nil {
		maps.DeleteFunc(m.byJob, func(job string, _ *Counter) bool { return s.Jobs[job] == nil })
		m.byJob[job] = &Counter{peerReadings: map[string]*choirv1.TrafficReading{}}
	}
	return m.byJob[job]
}

// Add records traffic: `up` bytes received from a node, and `down` bytes sent to a node.
func (c *Counter) Add(up, down int) {
	if c != nil {
		c.up.Add(uint64(up))
		c.down.Add(uint64(down))
	}
}

// LocalReading returns the byte counts that this coordinator has measured for a job. It returns nil
// if the job has no traffic counter.
func (m *Meter) LocalReading(job string) *choirv1.TrafficReading {
	c := m.Of(job)
	if c == nil {
		return nil
	}
	return &choirv1.TrafficReading{Coordinator: m.name, Process: m.process, Applied: m.state().Index,
		Up: c.up.Load(), Down: c.down.Load()}
}

// RecordPeers stores the byte counts for a job that the other coordinators included in their
// replies. It returns the number of replies that contained such counts.
func (m *Meter) RecordPeers(job string, replies map[string]*choirv1.PresenceReply) (n int) {
	c := m.Of(job)
	if c == nil {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, reply := range replies {
		// Copy the byte counts field by field. They will become part of a Raft command, which must
		// not contain protobuf fields that are unknown to this version of choir.
		if r := reply.Traffic; r != nil {
			c.peerReadings[name] = &choirv1.TrafficReading{Coordinator: name, Process: r.Process,
				Applied: r.Applied, Up: r.Up, Down: r.Down}
			n++
		}
	}
	return n
}

// Readings returns the latest byte counts that each coordinator has measured for a job.
func (m *Meter) Readings(job string) []*choirv1.TrafficReading {
	c, own := m.Of(job), m.LocalReading(job)
	if c == nil || own == nil {
		return nil
	}
	out := []*choirv1.TrafficReading{own}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.state().Coordinators {
		if r := c.peerReadings[v.Name]; r != nil {
			out = append(out, r)
		}
	}
	return out
}
