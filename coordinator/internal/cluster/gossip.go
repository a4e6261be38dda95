package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	maxPacket = 64 << 10
	// packets waiting for one peer; further ones are dropped, like datagrams
	packetQueueSize    = 256
	packetConnLifetime = time.Minute // how long a connection for packets is used
)

// Kinds of gossip connections, sent as the first byte.
const (
	gossipPackets = 'p'
	gossipStream  = 's'
)

// gossipAddress stands for every member, because memberlist insists on an IP address. The transport
// finds members by name, so a member whose host changes its address stays the same member.
const gossipAddress = "127.0.0.1:1"

var _ memberlist.NodeAwareTransport = (*gossipTransport)(nil)

// gossipTransport carries memberlist over the wire's TLS connections. Packets travel as
// length-prefixed frames on one connection per peer, and each stream has its own connection. Peers
// are found by name.
type gossipTransport struct {
	wire        *Wire
	self        string
	addressOf   func(name string) (address string, ok bool)
	packets     chan *memberlist.Packet
	streams     chan net.Conn
	stopped     chan struct{}
	once        sync.Once
	wg          sync.WaitGroup
	ctx         context.Context // of all dials
	cancelDials context.CancelFunc

	mu    sync.Mutex // guards the fields below
	ended bool
	peers map[string]chan []byte
	conns map[net.Conn]bool // incoming ones, without the streams handed to memberlist
}

func newGossipTransport(
	w *Wire, self string, addressOf func(string) (string, bool),
) *gossipTransport {
	t := &gossipTransport{
		wire: w, self: self, addressOf: addressOf,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn),
		stopped: make(chan struct{}),
		peers:   map[string]chan []byte{}, conns: map[net.Conn]bool{},
	}
	t.ctx, t.cancelDials = context.WithCancel(context.Background())
	t.wg.Go(t.accept)
	return t
}

func (t *gossipTransport) accept() {
	for {
		conn, err := t.wire.queues[ProtoGossip].Accept()
		if err != nil {
			return
		}
		t.mu.Lock()
		if t.ended {
			t.mu.Unlock()
			_ = conn.Close()
			return
		}
		t.conns[conn] = true
		t.wg.Go(func() { t.serve(conn) })
		t.mu.Unlock()
	}
}

// serve reads the kind of a connection. It then reads packets from it, or hands a stream to
// memberlist.
func (t *gossipTransport) serve(conn net.Conn) {
	keep := false
	defer func() {
		t.mu.Lock()
		delete(t.conns, conn)
		t.mu.Unlock()
		if !keep {
			_ = conn.Close()
		}
	}()
	var kind [1]byte
	_ = conn.SetReadDeadline(time.Now().Add(gossipTimeout))
	if _, err := io.ReadFull(conn, kind[:]); err != nil {
		return
	}
	_ = conn.SetReadDeadline(time.Time{})
	switch kind[0] {
	case gossipPackets:
		t.receive(conn)
	case gossipStream:
		select {
		case t.streams <- conn:
			keep = true
		case <-t.stopped:
		}
	}
}

// receive reads packets until the connection ends.
func (t *gossipTransport) receive(conn net.Conn) {
	for {
		b, err := readFrame(conn)
		if err != nil {
			return
		}
		select {
		case t.packets <- &memberlist.Packet{Buf: b, From: conn.RemoteAddr(), Timestamp: time.Now()}:
		case <-t.stopped:
			return
		}
	}
}

func readFrame(r io.Reader) ([]byte, error) {
	var n [4]byte
	if _, err := io.ReadFull(r, n[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(n[:])
	if size > maxPacket {
		return nil, fmt.Errorf("gossip packet of %d bytes, at most %d are allowed", size, maxPacket)
	}
	b := make([]byte, size)
	_, err := io.ReadFull(r, b)
	return b, err
}

func frame(b []byte) []byte {
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(b)), uint32(len(b))), b...)
}

// WriteToAddress queues a packet, which may get lost.
func (t *gossipTransport) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	if _, known := t.addressOf(to.Name); !known {
		return time.Time{}, fmt.Errorf("gossip with %s: not a voter", to.Name)
	}
	t.mu.Lock()
	queue, ok := t.peers[to.Name]
	if !ok && !t.ended {
		queue = make(chan []byte, packetQueueSize)
		t.peers[to.Name] = queue
		t.wg.Go(func() { t.send(to.Name, queue) })
	}
	t.mu.Unlock()
	select {
	case queue <- frame(b):
	default:
	}
	return time.Now(), nil
}

// send writes a peer's packets on one connection. When the transport stops, it still sends the
// queued packets if the connection takes them, as one may be a goodbye.
func (t *gossipTransport) send(name string, queue <-chan []byte) {
	p := packetConn{}
	defer p.close()
	for {
		select {
		case b := <-queue:
			t.deliver(&p, name, b, gossipTimeout)
		case <-t.stopped:
			for p.conn != nil && len(queue) > 0 {
				t.deliver(&p, name, <-queue, leaveTimeout)
			}
			return
		}
	}
}

// packetConn is the connection that carries packets to a peer. conn is nil if there is none.
type packetConn struct {
	conn    net.Conn
	address string
	opened  time.Time
}

func (p *packetConn) close() {
	if p.conn != nil {
		_ = p.conn.Close()
		p.conn = nil
	}
}

// deliver writes one packet. It reconnects after an error, when the peer's address has changed, and
// every minute: nothing comes back on this connection, so a dead peer would go unnoticed.
func (t *gossipTransport) deliver(p *packetConn, name string, b []byte, timeout time.Duration) {
	address, _ := t.addressOf(name)
	if t.ctx.Err() == nil && (p.address != address || time.Since(p.opened) > packetConnLifetime) {
		p.close()
	}
	if p.conn == nil {
		conn, err := t.open(address, gossipPackets, timeout)
		if err != nil {
			return
		}
		*p = packetConn{conn, address, time.Now()}
	}
	_ = p.conn.SetWriteDeadline(time.Now().Add(timeout))
	if _, err := p.conn.Write(b); err != nil {
		p.close()
	}
}

// open dials a peer and sends the kind of the connection.
func (t *gossipTransport) open(address string, kind byte, timeout time.Duration) (net.Conn, error) {
	conn, err := t.wire.dialTLS(t.ctx, ProtoGossip, address, timeout)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write([]byte{kind}); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// DialAddressTimeout opens a stream to a peer.
func (t *gossipTransport) DialAddressTimeout(
	to memberlist.Address, timeout time.Duration,
) (net.Conn, error) {
	address, ok := t.addressOf(to.Name)
	if !ok {
		return nil, fmt.Errorf("gossip with %s: not a voter", to.Name)
	}
	conn, err := t.open(address, gossipStream, timeout)
	if err != nil {
		return nil, err
	}
	return &gossipStreamConn{conn, context.AfterFunc(t.ctx, func() { _ = conn.Close() })}, nil
}

// gossipStreamConn is a stream to a peer. It ends when the transport stops dialling, so stopping
// does not wait for a dead machine.
type gossipStreamConn struct {
	net.Conn
	release func() bool
}

// Close closes the connection.
func (e *gossipStreamConn) Close() error {
	e.release()
	return e.Conn.Close()
}

// WriteTo refuses: it is for members without a name, and all of ours have one.
func (t *gossipTransport) WriteTo(_ []byte, addr string) (time.Time, error) {
	return time.Time{}, fmt.Errorf("gossip with %s: members have names", addr)
}

// DialTimeout refuses for the same reason.
func (t *gossipTransport) DialTimeout(addr string, _ time.Duration) (net.Conn, error) {
	return nil, fmt.Errorf("gossip with %s: members have names", addr)
}

// FinalAdvertiseAddr is gossipAddress.
func (t *gossipTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(127, 0, 0, 1).To4(), 1, nil
}

// PacketCh returns the channel of arriving packets.
func (t *gossipTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh returns the channel of arriving streams.
func (t *gossipTransport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown closes all connections and waits for their goroutines.
func (t *gossipTransport) Shutdown() error {
	t.cancelDials()
	t.once.Do(func() { close(t.stopped) })
	t.mu.Lock()
	t.ended = true
	for conn := range t.conns {
		_ = conn.Close()
	}
	t.mu.Unlock()
	_ = t.wire.queues[ProtoGossip].Close()
	t.wg.Wait()
	return nil
}
