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
	// packetQueueSize is the maximum number of packets queued for one peer. Further packets are
	// dropped, as with UDP.
	packetQueueSize = 256
	// packetConnLifetime is the age at which a connection for gossip packets is reopened, so that a
	// dead peer is detected.
	packetConnLifetime = time.Minute
)

// The first byte of a gossip connection is one of these values. It indicates whether the connection
// carries individual packets or a memberlist stream.
const (
	gossipPackets = 'p'
	gossipStream  = 's'
)

// gossipAddress is a dummy address that is used for every coordinator, because the memberlist
// library requires an IP address. The transport looks up the real address by name, so a coordinator
// can change its address and remain the same gossip member.
const gossipAddress = "127.0.0.1:1"

var _ memberlist.NodeAwareTransport = (*gossipTransport)(nil)

// gossipTransport carries the memberlist library's gossip traffic over the coordinators' TLS
// connections. Packets for a peer share one connection and are sent as length-prefixed frames. Each
// memberlist stream has its own connection. Peers are looked up by name.
type gossipTransport struct {
	wire      *Wire
	self      string
	addressOf func(name string) (address string, ok bool)
	packets   chan *memberlist.Packet
	streams   chan net.Conn
	stopped   chan struct{}
	once      sync.Once
	wg        sync.WaitGroup
	// ctx is the context of all outgoing connection attempts. It is cancelled on shutdown.
	ctx         context.Context
	cancelDials context.CancelFunc

	mu    sync.Mutex // guards the fields below
	ended bool
	peers map[string]chan []byte
	// conns holds the incoming connections that Shutdown must close. A stream is removed once it
	// has been passed to memberlist.
	conns map[net.Conn]bool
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

// serve handles an incoming gossip connection. The first byte indicates whether it carries packets
// or a stream. serve reads packets itself, and passes a stream to memberlist.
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
		return nil, fmt.Errorf("the gossip packet has %d bytes; the maximum is %d", size, maxPacket)
	}
	b := make([]byte, size)
	_, err := io.ReadFull(r, b)
	return b, err
}

func frame(b []byte) []byte {
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(b)), uint32(len(b))), b...)
}

// WriteToAddress queues a packet for a peer. Delivery is not guaranteed.
func (t *gossipTransport) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	if _, known := t.addressOf(to.Name); !known {
		return time.Time{}, fmt.Errorf("gossip with %s: it is not a voter in the Raft cluster", to.Name)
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

// send writes the queued gossip packets for one peer to a single connection. On shutdown it flushes
// the queue if the connection is still open, because the queue may contain the announcement that
// this coordinator is leaving.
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

// deliver writes one gossip packet to a peer. It reconnects after an error or a change of the
// peer's address. It also reconnects every minute to detect a dead peer, because nothing is ever
// read from this connection.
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

// open connects to a peer and sends one byte that identifies the kind of connection: gossipPackets
// or gossipStream.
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
		return nil, fmt.Errorf("gossip with %s: it is not a voter in the Raft cluster", to.Name)
	}
	conn, err := t.open(address, gossipStream, timeout)
	if err != nil {
		return nil, err
	}
	return &gossipStreamConn{conn, context.AfterFunc(t.ctx, func() { _ = conn.Close() })}, nil
}

// gossipStreamConn is an outgoing gossip stream. It is closed automatically when gossip stops, so
// that shutdown does not wait for an unreachable machine.
type gossipStreamConn struct {
	net.Conn
	release func() bool
}

// Close closes the connection.
func (e *gossipStreamConn) Close() error {
	e.release()
	return e.Conn.Close()
}

// WriteTo always fails. Memberlist calls it only for members without a name, and every coordinator
// has a name.
func (t *gossipTransport) WriteTo(_ []byte, addr string) (time.Time, error) {
	return time.Time{}, fmt.Errorf("gossip with %s: members must be addressed by name", addr)
}

// DialTimeout always fails. Memberlist calls it only for members without a name, and every
// coordinator has a name.
func (t *gossipTransport) DialTimeout(addr string, _ time.Duration) (net.Conn, error) {
	return nil, fmt.Errorf("gossip with %s: members must be addressed by name", addr)
}

// FinalAdvertiseAddr returns the placeholder address gossipAddress.
func (t *gossipTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(127, 0, 0, 1).To4(), 1, nil
}

// PacketCh returns the channel of incoming packets.
func (t *gossipTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh returns the channel of incoming streams.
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
