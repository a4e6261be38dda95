package rounds

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	MaxPoll = 30 * time.Second // longest time that a coordinator holds a node's poll
	// how long a node counts as present after its last call, while it has an open connection
	presenceWindow = MaxPoll + 15*time.Second
	// how long it counts as present after its last connection ended, as it may be changing
	// coordinators; on a slow line, returnTrips round trips longer
	ReturnWindow = 2 * time.Second
	returnTrips  = 5
	memoryWindow = 365 * 24 * time.Hour // how long a coordinator remembers a node
	// gRPC closes a connection without calls after this time, even if the node is alive
	idleClose = 30 * time.Minute
)

// Sighting is what coordinators know of a node from its calls.
type Sighting struct {
	Ago      time.Duration // time since its last call ended; 0 during a call
	Protocol uint32        // newest protocol version that it speaks
	Working  string        // job whose task it has and has not answered
	Left     bool          // it said goodbye, or did not reconnect in time
	Unfit    string        // why it cannot take part in the job in question
	Spent    bool          // the reason is that its own privacy budget ran out during the job
	Recalled bool          // an earlier process heard it, this one did not

	Report    *choirv1.NodeReport // its latest; nil before protocol 3
	Expires   int64               // end of its certificate, Unix milliseconds; 0 if unknown
	reportAgo time.Duration       // since the poll that told both

	Progress *choirv1.Progress // with its latest task; nil if unknown
	Stalled  time.Duration     // time since that advanced
}

// Present reports whether the node can be given a task soon.
func (s Sighting) Present() bool { return !s.Left && s.Ago <= presenceWindow }

// Sightings are what coordinators know of the nodes, by name.
type Sightings map[string]Sighting

// Present reports whether a node can be given a task soon.
func (s Sightings) Present(node string) bool {
	one, known := s[node]
	return known && one.Present()
}

// add merges what another coordinator knows of a node. The most recent call counts. But a node may
// poll one coordinator and upload to another, so each may know what the other does not.
func (s Sightings) add(node string, other Sighting) {
	own, known := s[node]
	if !known || other.Ago < own.Ago || other.Ago == own.Ago && own.Left {
		own, other = other, own
	}
	if other.knowsProgressBetter(own) {
		own.Progress, own.Stalled = other.Progress, other.Stalled
	}
	if other.Expires > 0 && (own.Expires == 0 || other.reportAgo < own.reportAgo) {
		own.Report, own.Expires, own.reportAgo = other.Report, other.Expires, other.reportAgo
		own.Protocol = max(own.Protocol, other.Protocol)
	}
	s[node] = own
}

// take merges everything that another coordinator knows.
func (s Sightings) take(reply *choirv1.PresenceReply) {
	for _, x := range reply.Sightings {
		s.add(x.Node, Sighting{
			Ago: time.Duration(x.AgoMs) * time.Millisecond, Protocol: protocol.Of(x.Protocol),
			Working: x.Working, Left: x.Left, Unfit: printable(x.Unfit), Spent: x.Spent,
			Report: x.Report, Expires: x.CertificateExpiresMs,
			reportAgo: time.Duration(x.ReportAgoMs) * time.Millisecond,
			Progress:  x.Progress, Stalled: time.Duration(x.StalledMs) * time.Millisecond,
		})
	}
	if reply.Protocol == 0 { // older coordinators only list the present nodes
		for _, name := range reply.Nodes {
			s.add(name, Sighting{Protocol: protocol.V1})
		}
	}
}

// Presence remembers the calls of nodes to this coordinator.
type Presence struct {
	connections atomic.Int64 // of all nodes

	mu    sync.Mutex // guards nodes
	nodes map[string]*record
}

// record is what presence keeps of a node.
type record struct {
	calls     int       // calls under way
	exchanges int       // those of them that belong to masked rounds
	open      int       // open connections
	last      time.Time // end of the last call
	ended     time.Time // end of the last connection
	protocol  uint32
	working   string
	leaving   bool                      // it said goodbye, or takes no tasks now
	recalled  bool                      // an earlier process heard it, this one did not
	unfit     map[string]*choirv1.Unfit // by job: why it cannot take part
	report    *choirv1.NodeReport
	expires   int64         // as in Sighting
	polled    time.Time     // start of the last poll
	roundTrip time.Duration // of its line
	task      taskProgress
}

// NewPresence returns an empty Presence.
func NewPresence() *Presence { return &Presence{nodes: map[string]*record{}} }

// of returns a node's record. p.mu must be held.
func (p *Presence) of(node string) *record {
	r := p.nodes[node]
	if r == nil {
		r = &record{}
		p.nodes[node] = r
	}
	return r
}

// BeginCall records that a node's call begins. The returned function records its end.
func (p *Presence) BeginCall(node string, now func() time.Time) (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.of(node)
	r.calls++
	r.working, r.leaving, r.recalled = "", false, false
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		r.calls--
		r.last = now()
	}
}

// BeginExchange is BeginCall for a step of a masked round. A node that takes no new tasks still
// answers these, so it counts as present until the call ends.
func (p *Presence) BeginExchange(node string, now func() time.Time) (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.of(node)
	r.calls, r.exchanges, r.recalled = r.calls+1, r.exchanges+1, false
	r.protocol = max(r.protocol, protocol.V3) // it may have polled only elsewhere
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		r.calls, r.exchanges, r.last = r.calls-1, r.exchanges-1, now()
	}
}

// NotePoll records what a node says about itself in a poll.
func (p *Presence) NotePoll(node string, req *choirv1.PollRequest, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.of(node)
	r.protocol, r.unfit, r.polled = protocol.Of(req.Protocol), nil, now
	r.leaving = req.Leaving || req.Resting && req.Working == nil
	r.roundTrip = min(time.Duration(req.RoundTripMs)*time.Millisecond, presenceWindow/returnTrips)
	if req.Working != nil {
		r.task.reported(req.Working, now)
	}
	for _, u := range req.Unfit[:min(len(req.Unfit), declineTold)] {
		if r.unfit == nil {
			r.unfit = map[string]*choirv1.Unfit{}
		}
		r.unfit[u.Job] = &choirv1.Unfit{Reason: printable(u.Reason), Spent: u.Spent}
	}
}

// NoteTask records that a node got a task.
func (p *Presence) NoteTask(node string, key *choirv1.RoundKey, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.of(node)
	r.working = key.Job
	if r.report != nil { // other nodes tell no progress
		r.task.begin(key, now)
	}
}

// nodeLoad is the time that one node may cost a busy coordinator in a round.
const nodeLoad = 5 * time.Millisecond

// Busy returns how long an answer may take if all connected nodes call at once.
func (p *Presence) Busy() time.Duration { return time.Duration(p.connections.Load()) * nodeLoad }

// OnConnection returns a function that the wire calls when a node's connection begins or ends.
func (p *Presence) OnConnection(now func() time.Time) func(node string, connected bool) {
	return func(node string, connected bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		r := p.of(node)
		if connected {
			r.open++
			p.connections.Add(1)
			return
		}
		r.open--
		p.connections.Add(-1)
		r.ended = now()
	}
}

// Recent returns the nodes heard within a time, which is at least the presence window, and whether
// they can take part in a job.
func (p *Presence) Recent(now time.Time, within time.Duration, job string) Sightings {
	p.mu.Lock()
	defer p.mu.Unlock()
	set := Sightings{}
	for name, r := range p.nodes {
		s := Sighting{Protocol: protocol.Of(r.protocol), Working: r.working,
			Left:  r.leaving && r.exchanges == 0,
			Unfit: r.unfit[job].GetReason(), Spent: r.unfit[job].GetSpent(), Recalled: r.recalled,
			Report: r.report, Expires: r.expires, reportAgo: max(now.Sub(r.polled), 0)}
		s.Progress, s.Stalled = r.task.at(now)
		if r.calls == 0 {
			s.Ago = max(now.Sub(r.last), 1)
			s.Left = s.Left || r.open == 0 && !r.ended.IsZero() &&
				now.Sub(r.ended) > ReturnWindow+returnTrips*r.roundTrip && r.ended.Sub(r.last) < idleClose
		}
		if s.Ago <= max(within, presenceWindow) {
			set[name] = s
		} else if s.Ago > memoryWindow && r.open == 0 {
			delete(p.nodes, name)
		}
	}
	return set
}

// Tell adds to a reply what another coordinator asks about nodes.
func (p *Presence) Tell(now time.Time, req *choirv1.PresenceRequest, reply *choirv1.PresenceReply) {
	for name, one := range p.Recent(now, time.Duration(req.SeenMs)*time.Millisecond, req.Job) {
		if req.Declined != nil && one.Recalled {
			continue // an earlier process heard the node, so that says nothing about this attempt
		}
		told := &choirv1.Sighting{
			Node: name, AgoMs: uint64((one.Ago + time.Millisecond - 1) / time.Millisecond),
			Protocol: one.Protocol, Working: one.Working, Left: one.Left, Unfit: one.Unfit,
			Spent: one.Spent,
		}
		if req.Job != "" {
			told.Progress, told.StalledMs = one.Progress, uint64(one.Stalled/time.Millisecond)
		}
		if req.Reports {
			told.Report, told.CertificateExpiresMs = one.Report, one.Expires
			told.ReportAgoMs = uint64(one.reportAgo.Milliseconds())
		}
		reply.Sightings = append(reply.Sightings, told)
		if one.Present() {
			reply.Nodes = append(reply.Nodes, name) // older coordinators read this
		}
	}
}

// Sightings asks all coordinators which nodes they heard within a time and which cannot take part
// in a job.
func (rs *Rounds) Sightings(
	ctx context.Context, s *state.State, job string, within time.Duration,
) Sightings {
	all := rs.Presence.Recent(rs.Config.Now(), within, job)
	for _, reply := range rs.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Job: job, SeenMs: uint64(within / time.Millisecond)}) {
		all.take(reply)
	}
	all.markBroken(s.Jobs[job])
	return all
}

// PresentNodes returns the present nodes and the newest protocol version that each speaks.
func (rs *Rounds) PresentNodes(ctx context.Context, s *state.State) map[string]uint32 {
	out := map[string]uint32{}
	for name, one := range rs.Sightings(ctx, s, "", 0) {
		if one.Present() {
			out[name] = one.Protocol
		}
	}
	return out
}
