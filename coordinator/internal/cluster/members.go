package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/platform/pause"

	"github.com/hashicorp/memberlist"
)

const (
	// gossipTimeout is the timeout for connecting to a peer, sending a gossip packet, or exchanging
	// the full member list.
	gossipTimeout = 3 * time.Second
	// leaveTimeout is the timeout for announcing that this coordinator is leaving or that its load
	// has changed.
	leaveTimeout = 500 * time.Millisecond
	// loadPeriod is the minimum interval between two announcements of this coordinator's load.
	loadPeriod = 100 * time.Millisecond
	joinPeriod = time.Second
)

// Member is a coordinator that is alive according to gossip.
type Member struct {
	Name    string
	Address string
	// Load is the number of updates that the coordinator is receiving, holding or committing.
	Load float64
}

// Members uses gossip to track which coordinators are alive and how busy they are. The information
// may be out of date, so it must not be used for decisions that require a Raft majority.
type Members struct {
	list        *memberlist.Memberlist
	trans       *gossipTransport
	self        Member
	voters      func() []Voter
	log         *slog.Logger
	LoadChanged chan struct{}

	mu    sync.Mutex // guards the fields below
	load  float64
	alive map[string]Member
}

// OpenMembers starts the gossip protocol on w. Call Run to join the other coordinators.
func OpenMembers(name, address string, voters func() []Voter, w *Wire) (*Members, error) {
	m := &Members{
		self: Member{Name: name, Address: address}, voters: voters, log: w.Log,
		LoadChanged: make(chan struct{}, 1),
		alive:       map[string]Member{},
	}
	if n := len(m.NodeMeta(math.MaxInt)); n > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("start gossip: the address is too long (%d bytes)", len(address))
	}
	trans := newGossipTransport(w, name, m.addressOf)
	conf := memberlist.DefaultLANConfig()
	conf.Name, conf.Transport, conf.Delegate, conf.Events, conf.RequireNodeNames = name, trans, m, m,
		true
	conf.GossipInterval, conf.PushPullInterval, conf.TCPTimeout = 50*time.Millisecond, 10*time.Second,
		gossipTimeout
	conf.EnableCompression = false
	// Disable memberlist's fallback pings over TCP. They would be redundant, because this transport
	// already sends all packets over TCP.
	conf.DisableTcpPings = true
	conf.Logger = log.New(&lineWriter{w.Log, "memberlist"}, "", 0)
	list, err := memberlist.Create(conf)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start gossip: %w", err), trans.Shutdown())
	}
	m.list, m.trans = list, trans
	return m, nil
}

// addressOf returns the address of a voter.
func (m *Members) addressOf(name string) (string, bool) {
	for _, v := range m.voters() {
		if v.Name == name {
			return v.Address, true
		}
	}
	return "", false
}

// Run connects to the other coordinators by gossip and keeps retrying those that are unreachable.
// It also announces changes in this coordinator's load. After Run returns, gossip opens no new
// connections.
func (m *Members) Run(ctx context.Context) {
	var joining sync.WaitGroup
	defer joining.Wait()
	defer m.trans.cancelDials()
	joining.Go(func() {
		for ctx.Err() == nil {
			m.join()
			pause.For(ctx, joinPeriod)
		}
	})
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.LoadChanged:
			if err := m.list.UpdateNode(leaveTimeout); err != nil {
				m.log.Debug("could not gossip the current load", "error", err)
			}
			pause.For(ctx, loadPeriod)
		}
	}
}

// join tries to connect to each coordinator that gossip does not currently list as alive.
func (m *Members) join() {
	var missing []string
	voters := m.voters()
	m.mu.Lock()
	for _, v := range voters {
		if _, ok := m.alive[v.Name]; !ok && v.Name != m.self.Name {
			missing = append(missing, v.Name+"/"+gossipAddress)
		}
	}
	m.mu.Unlock()
	if len(missing) == 0 {
		return
	}
	if _, err := m.list.Join(missing); err != nil {
		m.log.Debug("could not reach all coordinators by gossip", "error", err)
	}
}

// SetLoad sets this coordinator's load, which is the number of updates that it is processing. The
// value is gossiped to the other coordinators.
func (m *Members) SetLoad(load float64) {
	m.mu.Lock()
	same := m.load == load
	m.load = load
	m.mu.Unlock()
	if same {
		return
	}
	select {
	case m.LoadChanged <- struct{}{}:
	default:
	}
}

// ByLoad returns the live coordinators, including this one, sorted by load and then by name.
func (m *Members) ByLoad() []Member {
	m.mu.Lock()
	out := slices.Collect(maps.Values(m.alive))
	for i := range out {
		if out[i].Name == m.self.Name {
			// Use this coordinator's current load, because the value last announced by gossip may
			// be out of date.
			out[i].Load = m.load
		}
	}
	m.mu.Unlock()
	slices.SortStableFunc(out, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Load, b.Load), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// Close sends a leave message to the reachable coordinators and stops gossip.
func (m *Members) Close() error {
	if err := m.list.Leave(leaveTimeout); err != nil {
		m.log.Debug("could not send the gossip leave message", "error", err)
	}
	return m.list.Shutdown()
}

// NodeMeta returns the encoded address and load that this coordinator gossips. It implements
// memberlist.Delegate.
func (m *Members) NodeMeta(limit int) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	var w canon.Writer
	w.String(m.self.Address)
	w.Uint(math.Float64bits(m.load))
	if len(w.Buf) > limit {
		return nil
	}
	return w.Buf
}

func decodeMeta(b []byte) (Member, error) {
	r := canon.NewReader(b)
	x := Member{Address: r.String(), Load: math.Float64frombits(r.Uint())}
	return x, r.Close()
}

// NotifyJoin records a live member. Memberlist's own node list is not safe to read while it
// changes, so NotifyJoin, NotifyUpdate and NotifyLeave maintain a copy.
func (m *Members) NotifyJoin(n *memberlist.Node) {
	x, err := decodeMeta(n.Meta)
	if err != nil {
		m.log.Warn("cannot decode gossip", "from", n.Name, "error", err)
		return
	}
	x.Name = n.Name
	m.mu.Lock()
	defer m.mu.Unlock()
	m.alive[x.Name] = x
}

// NotifyUpdate records a change in a member's load.
func (m *Members) NotifyUpdate(n *memberlist.Node) { m.NotifyJoin(n) }

// NotifyLeave removes a member that died or left.
func (m *Members) NotifyLeave(n *memberlist.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.alive, n.Name)
}

var (
	_ memberlist.Delegate      = (*Members)(nil)
	_ memberlist.EventDelegate = (*Members)(nil)
)

// NotifyMsg ignores application-defined gossip messages. Coordinators send none, because they agree
// on all decisions through Raft.
func (*Members) NotifyMsg([]byte) {}

// GetBroadcasts returns nil, because coordinators send no application-defined gossip messages.
func (*Members) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState returns nil, because Members adds no data to memberlist's full state sync.
func (*Members) LocalState(bool) []byte { return nil }

// MergeRemoteState does nothing, because Members adds no data to memberlist's full state sync.
func (*Members) MergeRemoteState([]byte, bool) {}
