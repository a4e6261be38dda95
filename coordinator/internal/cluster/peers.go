package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
)

// broadcastTimeout is how long a coordinator waits for a peer to report its status and the nodes
// that are online.
const broadcastTimeout = time.Second

// maxReplyBytes is the maximum size of a response. The reports of thousands of nodes can exceed
// gRPC's default limit of 4 MiB.
const maxReplyBytes = 128 << 20

// Peers holds the gRPC clients for the other coordinators, with one connection to each.
type Peers struct {
	self  string // this coordinator's name
	dial  func(name, address string) (*grpc.ClientConn, error)
	spawn func(func(ctx context.Context)) // starts background work

	mu           sync.Mutex // guards the fields below
	conns        map[string]peerConn
	unresponsive map[string]bool // peers that did not respond to the last request
	// probing is true while a background goroutine checks whether the unresponsive peers have
	// recovered.
	probing bool
}

type peerConn struct {
	*grpc.ClientConn
	address string
}

// NewPeers returns a Peers for the coordinator named self. dial is called to connect to a peer on
// first use.
func NewPeers(
	self string, dial func(name, address string) (*grpc.ClientConn, error),
	spawn func(func(ctx context.Context)),
) *Peers {
	return &Peers{self: self, dial: dial, spawn: spawn, conns: map[string]peerConn{},
		unresponsive: map[string]bool{}}
}

// Client returns a client for a peer. The TLS handshake checks the peer's name.
func (p *Peers) Client(name, address string) (choirv1.PeersClient, error) {
	conn, err := p.Conn(name, address)
	if err != nil {
		return nil, err
	}
	return choirv1.NewPeersClient(conn), nil
}

// Conn returns the connection to a peer.
func (p *Peers) Conn(name, address string) (grpc.ClientConnInterface, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	conn, ok := p.conns[name]
	if ok && conn.address != address {
		// The peer has rejoined at a different address, so replace the connection to its old
		// address.
		_ = conn.Close()
		ok = false
	}
	if !ok {
		dialled, err := p.dial(name, address)
		if err != nil {
			return nil, fmt.Errorf("connect to coordinator %s: %w", name, err)
		}
		conn = peerConn{dialled, address}
		p.conns[name] = conn
	}
	return conn, nil
}

// CloseExcept closes all peer connections except those to the given coordinators at their current
// addresses.
func (p *Peers) CloseExcept(voters []Voter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, conn := range p.conns {
		if !slices.ContainsFunc(voters,
			func(v Voter) bool { return v.Name == name && v.Address == conn.address }) {
			_ = conn.Close()
			delete(p.conns, name)
		}
	}
}

// Close closes all connections, which ends their streams.
func (p *Peers) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, conn := range p.conns {
		_ = conn.Close()
	}
}

// Ask requests each other coordinator's status and its list of online nodes, in parallel. It waits
// at most one second and returns the responses keyed by coordinator name.
func (p *Peers) Ask(
	ctx context.Context, voters []state.Coordinator, req *choirv1.PresenceRequest,
) map[string]*choirv1.PresenceReply {
	ctx, cancel := context.WithTimeout(ctx, broadcastTimeout)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex // guards answers
	answers := map[string]*choirv1.PresenceReply{}
	for _, v := range voters {
		if v.Name == p.self {
			continue
		}
		wg.Go(func() {
			reply, err := p.ask(ctx, v, req)
			p.setResponsive(v.Name, err == nil)
			if err == nil {
				mu.Lock()
				answers[v.Name] = reply
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return answers
}

// AskResponsive is like Ask, but does not wait for coordinators that failed to respond last time.
// It retries those coordinators in the background, and includes them again once they respond. This
// prevents a hung coordinator from delaying training rounds.
func (p *Peers) AskResponsive(
	ctx context.Context, voters []state.Coordinator, req *choirv1.PresenceRequest,
) map[string]*choirv1.PresenceReply {
	responsive, silent := p.splitByResponsiveness(voters)
	if len(silent) > 0 && p.beginProbe() {
		p.spawn(func(ctx context.Context) {
			p.Ask(ctx, silent, &choirv1.PresenceRequest{})
			p.mu.Lock()
			p.probing = false
			p.mu.Unlock()
		})
	}
	return p.Ask(ctx, responsive, req)
}

// Applied returns the index of the last log entry that coordinator v has applied, and whether v
// responded.
func (p *Peers) Applied(ctx context.Context, v state.Coordinator) (uint64, bool) {
	ctx, cancel := context.WithTimeout(ctx, broadcastTimeout)
	defer cancel()
	reply, err := p.ask(ctx, v, &choirv1.PresenceRequest{})
	return reply.GetApplied(), err == nil
}

func (p *Peers) ask(
	ctx context.Context, v state.Coordinator, req *choirv1.PresenceRequest,
) (*choirv1.PresenceReply, error) {
	peer, err := p.Client(v.Name, v.Address)
	if err != nil {
		return nil, err
	}
	return peer.Presence(ctx, req, grpc.MaxCallRecvMsgSize(maxReplyBytes))
}

// setResponsive records whether a peer responded to the last request.
func (p *Peers) setResponsive(name string, responded bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unresponsive[name] = !responded
}

// splitByResponsiveness splits voters by whether they responded to the last request.
func (p *Peers) splitByResponsiveness(
	voters []state.Coordinator,
) (responsive, silent []state.Coordinator) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, v := range voters {
		if p.unresponsive[v.Name] {
			silent = append(silent, v)
		} else {
			responsive = append(responsive, v)
		}
	}
	return responsive, silent
}

// beginProbe reports whether the caller should probe the unresponsive coordinators. It returns
// false if another goroutine is already doing so.
func (p *Peers) beginProbe() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	was := p.probing
	p.probing = true
	return !was
}
