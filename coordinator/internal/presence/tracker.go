// Package presence knows which nodes are there, and how long a round should wait for them.
//
// A Tracker records what one coordinator hears from nodes: calls, connections, progress, reports
// and declined tasks. Its surveys merge that with what the other coordinators heard; the one that
// heard a node last knows best. A Patience decides for which nodes one step of a round still waits.
//
//	defer tracker.BeginCall(node)()     // in each call of a node
//	all := tracker.Survey(ctx, s, job, 0) // before a round
//	all.Present(node)
//
// Nothing here is agreed between coordinators, and the package proposes no commands. Package rounds
// decides whom a round invites.
package presence

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// MaxPoll is the longest time that a coordinator holds a node's poll.
	MaxPoll = 30 * time.Second
	// Window is how long a node counts as present after its last call, while it is connected.
	Window = MaxPoll + 15*time.Second
	// ReturnWindow is how long a node counts as present after its last connection ended, as it may be
	// changing coordinators. A slow line adds returnTrips round trips.
	ReturnWindow = 2 * time.Second
	returnTrips  = 5
	// MoveTime is the time within which a node finds another coordinator.
	MoveTime = 3 * time.Second
	// Retention is how long a coordinator remembers a node.
	Retention = 365 * 24 * time.Hour
	// gRPC closes a connection without calls after this time, even if the node is alive.
	idleClose = 30 * time.Minute
)

// Config configures a Tracker.
type Config struct {
	Log   *slog.Logger
	Now   func() time.Time
	Peers Peers
	// Experiment says that stopped nodes are started again. No node then counts as gone, and a round
	// waits for the job's whole duration.
	Experiment bool

	// Save writes into Dir through Gate, and seals with Box.
	Dir  string
	Gate *disk.Gate
	Box  *seal.Box
}

// Tracker remembers what this coordinator hears from nodes. It is safe for concurrent use.
type Tracker struct {
	cfg           Config
	Declines      Declines
	failures      trainerFailures
	responseTimes responseTimes
	connections   atomic.Int64 // of all nodes

	mu        sync.Mutex // guards the fields below
	nodes     map[string]*nodeRecord
	merged    map[string]Condition // what Conditions returned last
	unsaved   bool                 // a condition has changed since they were saved
	savedAt   time.Time
	savePause time.Duration // until they are saved again
}

// New returns a Tracker that knows no node. Load adds those of an earlier process.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, Declines: newDeclines(), nodes: map[string]*nodeRecord{}}
}

// nodeRecord is what a Tracker keeps of a node.
type nodeRecord struct {
	calls     int       // calls under way
	exchanges int       // those of them that belong to masked rounds
	open      int       // open connections
	last      time.Time // end of the last call
	ended     time.Time // end of the last connection
	protocol  uint32
	working   string
	leaving   bool                      // it said goodbye, or takes no tasks now
	resting   bool                      // its last poll said that it takes no tasks now
	restored  bool                      // an earlier process heard it, this one did not
	unfit     map[string]*choirv1.Unfit // by job: why it cannot take part
	report    *choirv1.NodeReport
	expires   int64         // as in Status
	polled    time.Time     // start of the last poll
	roundTrip time.Duration // of its line
	task      taskProgress

	condition   Condition
	confirmed   time.Time // of the last poll that brought it, or left it as it is
	reconnected bool      // all its connections have ended since it told that
	awaited     time.Time // since when it has polled anew without any; zero if it has not
}

// recordOf returns a node's record. p.mu must be held.
func (p *Tracker) recordOf(node string) *nodeRecord {
	r := p.nodes[node]
	if r == nil {
		r = &nodeRecord{}
		p.nodes[node] = r
	}
	return r
}

// BeginCall records that a node's call begins. The returned function records its end.
func (p *Tracker) BeginCall(node string) (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.recordOf(node)
	r.calls++
	r.working, r.leaving, r.restored = "", false, false
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		r.calls--
		r.last = p.cfg.Now()
	}
}

// BeginExchange is BeginCall for a step of a masked round. A node that takes no new tasks still
// answers these, so it counts as present until the call ends.
func (p *Tracker) BeginExchange(node string) (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.recordOf(node)
	r.calls, r.exchanges, r.restored = r.calls+1, r.exchanges+1, false
	// it may have polled only elsewhere
	r.protocol = max(r.protocol, protocol.SecureAggregation.Version())
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		r.calls, r.exchanges, r.last = r.calls-1, r.exchanges-1, p.cfg.Now()
	}
}

// NotePoll records what a node says about itself in a poll.
func (p *Tracker) NotePoll(node string, req *choirv1.PollRequest) {
	now := p.cfg.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.recordOf(node)
	r.protocol, r.unfit, r.polled = protocol.Of(req.Protocol), nil, now
	r.leaving = req.Leaving || req.Resting && req.Working == nil
	r.resting = req.Resting && !req.Leaving
	r.roundTrip = min(time.Duration(req.RoundTripMs)*time.Millisecond, Window/returnTrips)
	if req.Working != nil {
		r.task.recordPoll(req.Working, now)
	}
	for _, u := range req.Unfit[:min(len(req.Unfit), MaxDeclines)] {
		if r.unfit == nil {
			r.unfit = map[string]*choirv1.Unfit{}
		}
		clean := &choirv1.Unfit{Spent: u.Spent, Preparing: u.Preparing,
			Terms: u.Terms[:min(len(u.Terms), len(state.Digest{}))]}
		clean.Reason, clean.Cause = reasonpb.Encode(sanitize(u.Reason, u.Cause))
		r.unfit[u.Job] = clean
	}
}

// NoteTask records that a node got a task.
func (p *Tracker) NoteTask(node string, key *choirv1.RoundKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.recordOf(node)
	r.working = key.Job
	if r.report != nil { // older nodes report no progress
		r.task.begin(key, p.cfg.Now())
	}
}

// NodeLoad is the time that one node may cost a busy coordinator in a round.
const NodeLoad = 5 * time.Millisecond

// WorstCaseLatency returns how long an answer may take if all connected nodes call at once.
func (p *Tracker) WorstCaseLatency() time.Duration {
	return time.Duration(p.connections.Load()) * NodeLoad
}

// NoteConnection records that a node's connection begins or ends.
func (p *Tracker) NoteConnection(node string, connected bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.recordOf(node)
	if connected {
		r.reconnected = r.reconnected || r.open == 0
		r.open++
		p.connections.Add(1)
		return
	}
	r.open--
	p.connections.Add(-1)
	r.ended = p.cfg.Now()
}

// Recent returns the nodes heard within a time, which is at least the presence window, and whether
// they can take part in a job.
func (p *Tracker) Recent(now time.Time, within time.Duration, job string) Statuses {
	p.mu.Lock()
	defer p.mu.Unlock()
	set := Statuses{}
	for name, r := range p.nodes {
		s := Status{Protocol: protocol.Of(r.protocol), Working: r.working,
			Left:  r.leaving && r.exchanges == 0,
			Unfit: reasonpb.Of(r.unfit[job]), Spent: r.unfit[job].GetSpent(), Restored: r.restored,
			unfitTerms: string(r.unfit[job].GetTerms()), Preparing: r.unfit[job].GetPreparing(),
			Report: r.report, Expires: r.expires, reportAgo: max(now.Sub(r.polled), 0)}
		s.Progress, s.Stalled = r.task.at(now)
		if !r.confirmed.IsZero() {
			s.condition = conditionRef{digest: r.condition.digest,
				ago: max(now.Sub(r.confirmed), time.Millisecond)}
		}
		gone := false
		if r.calls == 0 {
			s.Ago = max(now.Sub(r.last), 1)
			gone = r.open == 0 && !r.ended.IsZero() &&
				now.Sub(r.ended) > ReturnWindow+returnTrips*r.roundTrip && r.ended.Sub(r.last) < idleClose
		}
		s.Left, s.Resting = s.Left || gone, r.resting && !gone && s.Ago <= Window
		if s.Ago <= max(within, Window) {
			set[name] = s
		} else if s.Ago > Retention && r.open == 0 {
			delete(p.nodes, name)
		}
	}
	return set
}
