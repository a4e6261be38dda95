// Package presence tracks which nodes are online and decides how long a round should wait for them.
//
// A Tracker records what one coordinator receives from nodes: calls, connections, progress, reports
// and declined tasks. Survey merges these records with those of the other coordinators, preferring
// the coordinator that saw each node most recently. A StepWaiter decides which nodes one step of a
// round keeps waiting for.
//
//	defer tracker.BeginPoll(ctx, node, req)() // in each poll from a node
//	all := tracker.Survey(ctx, s, job, 0)     // before a round
//	all.Present(node)
//
// None of this state is replicated, and the package proposes no Raft commands. Package rounds uses
// it to decide which nodes to invite.
package presence

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// MaxPoll is the maximum time that a coordinator keeps a node's long poll open.
	MaxPoll = 30 * time.Second
	// Window is how long a connected node is still treated as present (available for tasks) after
	// its last call has ended.
	Window = MaxPoll + 15*time.Second
	// ReturnWindow is how long a node is still treated as present (available for tasks) after its
	// last connection has closed. The node may just be switching to another coordinator. For slow
	// connections, this time is extended by a few network round trips (returnTrips).
	ReturnWindow = 2 * time.Second
	returnTrips  = 5
	// MoveTime is the time that a node is allowed for switching to another coordinator after its
	// current one has failed.
	MoveTime = 3 * time.Second
	// Retention is how long a coordinator keeps its record of a node after the node's last call.
	Retention = 365 * 24 * time.Hour
	// idleClose is the time after which gRPC closes an idle connection. A connection that closes
	// after being idle for this long does not mean that the node has stopped.
	idleClose = 30 * time.Minute
)

// Config configures a Tracker.
type Config struct {
	Log   *slog.Logger
	Now   func() time.Time
	Peers Peers
	// Experiment is true in simulations. A simulation always restarts the nodes that it stops, so
	// no node is treated as having left, and a round waits for the job's full round duration.
	Experiment bool

	// Dir is the directory to which Save writes the tracker's files. Box encrypts the files, and
	// every write goes through Gate.
	Dir  string
	Gate *disk.Gate
	Box  *seal.Box
}

// Tracker records the calls, connections and reports that this coordinator receives from nodes. It
// is safe for concurrent use.
type Tracker struct {
	cfg           Config
	Declines      Declines
	failures      trainerFailures
	responseTimes responseTimes
	connections   atomic.Int64 // open connections, summed over all nodes

	mu    sync.Mutex // guards the fields below
	nodes map[string]*nodeRecord
	// merged caches the nodes' health reports, as last returned by Tracker.Conditions.
	merged map[string]Condition
	// unsaved is true if a health report has changed since the reports were last saved.
	unsaved   bool
	savedAt   time.Time
	savePause time.Duration // savePause is the minimum time between two saves of the health reports.
}

// New returns an empty Tracker. Call Load to restore the nodes saved by an earlier process.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, Declines: newDeclines(), nodes: map[string]*nodeRecord{}}
}

// nodeRecord holds a Tracker's state for one node.
type nodeRecord struct {
	calls     int       // calls in progress
	exchanges int       // calls in progress that are steps of masked rounds
	open      int       // open connections
	last      time.Time // when the last call ended
	ended     time.Time // when the last connection closed
	protocol  uint32
	working   string
	leaving   bool // the node is leaving, or is not accepting tasks
	resting   bool // the node's last poll reported that it is not accepting tasks
	// restored is true if this record was loaded from disk, and the node has not called since the
	// coordinator restarted.
	restored bool
	// unfit holds the node's reasons for not participating in jobs, keyed by job name.
	unfit     map[string]*choirv1.Unfit
	report    *choirv1.NodeReport
	expires   int64         // certificate expiry in Unix milliseconds; 0 if unknown
	polled    time.Time     // start of the last poll
	roundTrip time.Duration // round-trip time of the node's connection
	task      taskProgress

	condition Condition
	// confirmed is the time of the last poll in which the node sent or confirmed its health report.
	confirmed time.Time
	// reconnected is true if the node has reconnected since it last sent its health report.
	reconnected bool
	// awaited is when the coordinator started waiting for a new health report from a restarted
	// node. It is zero if the coordinator is not waiting for one.
	awaited time.Time
}

// recordOf returns a node's record, creating it if necessary. p.mu must be held.
func (p *Tracker) recordOf(node string) *nodeRecord {
	r := p.nodes[node]
	if r == nil {
		r = &nodeRecord{}
		p.nodes[node] = r
	}
	return r
}

// BeginCall records the start of a call from a node. Call done when the call ends.
func (p *Tracker) BeginCall(node string) (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.beginCall(p.recordOf(node))
}

// beginCall implements BeginCall. p.mu must be held, but must be released before done is called.
func (p *Tracker) beginCall(r *nodeRecord) (done func()) {
	r.calls++
	r.working, r.leaving, r.restored = "", false, false
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		r.calls--
		r.last = p.cfg.Now()
	}
}

// BeginExchange is like BeginCall, but for a call that carries a secure aggregation message. A node
// completes its current masked round even after it has stopped accepting new tasks. It is therefore
// treated as present until this call ends.
func (p *Tracker) BeginExchange(node string) (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.recordOf(node)
	r.calls, r.exchanges, r.restored = r.calls+1, r.exchanges+1, false
	// The node may have reported its protocol version only to another coordinator. It is
	// participating in a masked round, so its version must be at least the floor.
	r.protocol = max(r.protocol, protocol.Floor)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		r.calls, r.exchanges, r.last = r.calls-1, r.exchanges-1, p.cfg.Now()
	}
}

// BeginPoll is like BeginCall, but also records the status that the node reports in a poll.
//
// It ignores a cancelled poll: a node cancels its poll when its status changes, and the next poll
// may already have been recorded. The final poll of a stopping node usually has no successor, so it
// is recorded even if the node did not wait for the reply.
func (p *Tracker) BeginPoll(
	poll context.Context, node string, req *choirv1.PollRequest,
) (done func()) {
	now := p.cfg.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if poll.Err() != nil && !req.Leaving {
		return func() {}
	}
	r := p.recordOf(node)
	done = p.beginCall(r)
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
	return done
}

// NoteTask records that a node has received a task. It ignores a cancelled poll, whose reply the
// node will not read.
func (p *Tracker) NoteTask(poll context.Context, node string, key *choirv1.RoundKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if poll.Err() != nil {
		return
	}
	r := p.recordOf(node)
	r.working = key.Job
	// Track the task's progress only if the node sends status reports.
	if r.report != nil {
		r.task.begin(key, p.cfg.Now())
	}
}

// NodeLoad is an estimate of the time that a busy coordinator spends on each node in a round.
const NodeLoad = 5 * time.Millisecond

// WorstCaseLatency returns how long a response may take if all connected nodes call at once.
func (p *Tracker) WorstCaseLatency() time.Duration {
	return time.Duration(p.connections.Load()) * NodeLoad
}

// NoteConnection records that a node has opened or closed a connection.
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

// Recent returns the status of each node that this coordinator has seen recently, including whether
// the node can participate in the given job. "Recently" means within the given duration or within
// the constant Window, whichever is longer.
func (p *Tracker) Recent(now time.Time, within time.Duration, job string) Statuses {
	p.mu.Lock()
	defer p.mu.Unlock()
	set := Statuses{}
	for name, r := range p.nodes {
		s := Status{Protocol: r.protocol, Working: r.working,
			Left:  r.leaving && r.exchanges == 0,
			Unfit: reasonpb.Of(r.unfit[job]), Spent: r.unfit[job].GetSpent(), Restored: r.restored,
			unfitTerms: string(r.unfit[job].GetTerms()), Preparing: r.unfit[job].GetPreparing(),
			Report: r.report, Expires: r.expires, reportAgo: max(now.Sub(r.polled), 0)}
		s.Progress, s.Stalled = r.task.at(now)
		s.ImportAlerts = r.condition.importAlerts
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
