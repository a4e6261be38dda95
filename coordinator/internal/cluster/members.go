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
	gossipTimeout = 3 * time.Second        // for a dial, a full exchange, or a packet on its way out
	leaveTimeout  = 500 * time.Millisecond // for a goodbye
	loadPeriod    = 100 * time.Millisecond // least time between two gossiped changes of load
	joinPeriod    = time.Second
)

// Member is a coordinator that gossip knows.
type Member struct {
	Name    string
	Address string
	// updates that it is receiving, holding or committing
	Load float64
}

// Members is the gossip among coordinators: who is alive, and how busy. It gives hints and never
// replaces a quorum.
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

// OpenMembers starts gossip on the wire. Run joins the others.
func OpenMembers(name, address string, voters func() []Voter, w *Wire) (*Members, error) {
	m := &Members{
		self: Member{Name: name, Address: address}, voters: voters, log: w.Log,
		LoadChanged: make(chan struct{}, 1),
		alive:       map[string]Member{},
	}
	if n := len(m.NodeMeta(math.MaxInt)); n > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("start gossip: address of %d bytes is too long", len(address))
	}
	trans := newGossipTransport(w, name, m.addressOf)
	conf := memberlist.DefaultLANConfig()
	conf.Name, conf.Transport, conf.Delegate, conf.Events, conf.RequireNodeNames = name, trans, m, m,
		true
	conf.GossipInterval, conf.PushPullInterval, conf.TCPTimeout = 50*time.Millisecond, 10*time.Second,
		gossipTimeout
	conf.EnableCompression = false
	conf.DisableTcpPings = true // packets already travel on TCP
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

// Run joins the other voters, retries while some are missing, and gossips changes of load. After
// Run has ended, gossip uses only the connections that exist.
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
				m.log.Debug("load not gossiped", "error", err)
			}
			pause.For(ctx, loadPeriod)
		}
	}
}

// join contacts the voters that gossip does not know yet.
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
		m.log.Debug("gossip did not reach all", "error", err)
	}
}

// SetLoad sets the load that this coordinator gossips.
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

// ByLoad lists the living coordinators, including this one, by load and then by name.
func (m *Members) ByLoad() []Member {
	m.mu.Lock()
	out := slices.Collect(maps.Values(m.alive))
	for i := range out {
		if out[i].Name == m.self.Name {
			out[i].Load = m.load // the gossiped value may be older
		}
	}
	m.mu.Unlock()
	slices.SortStableFunc(out, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Load, b.Load), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// Close says goodbye to the coordinators that it can reach and stops gossip.
func (m *Members) Close() error {
	if err := m.list.Leave(leaveTimeout); err != nil {
		m.log.Debug("gossip goodbye not sent", "error", err)
	}
	return m.list.Shutdown()
}

// NodeMeta returns the address and load that this coordinator gossips. With the methods below,
// Members is memberlist's delegate.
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

// NotifyJoin records a living member. Memberlist's own list must not be read while it changes, so
// NotifyJoin, NotifyUpdate and NotifyLeave keep a copy.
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

// NotifyUpdate records a change of load.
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

// NotifyMsg ignores messages: decisions travel through raft.
func (*Members) NotifyMsg([]byte) {}

// GetBroadcasts sends no messages.
func (*Members) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState adds nothing to a full exchange of gossip.
func (*Members) LocalState(bool) []byte { return nil }

// MergeRemoteState takes nothing from a full exchange.
func (*Members) MergeRemoteState([]byte, bool) {}
