package cluster

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// raftStallTimeout is how long to wait for more data in the middle of a Raft message. Raft reads
// snapshots and handles votes in the same goroutine. Without the timeout, a leader that died while
// sending a snapshot would block the election of its successor.
const raftStallTimeout = 5 * time.Second

// raftStream provides Raft's network connections by implementing raft.StreamLayer on a Wire. It
// tracks all connections and pending dials so that Close can abort them. Otherwise Raft's shutdown
// would hang on goroutines that are blocked sending to a dead machine.
type raftStream struct {
	*connQueue
	wire *Wire
	// ctx is the context of all outgoing connection attempts. Close cancels it.
	ctx         context.Context
	cancelDials context.CancelFunc

	mu    sync.Mutex // guards conns
	conns map[*raftConn]bool
}

// RaftStream returns the stream layer through which Raft dials and accepts connections.
func (w *Wire) RaftStream() raft.StreamLayer {
	s := &raftStream{connQueue: w.queues[ProtoRaft], wire: w, conns: map[*raftConn]bool{}}
	s.ctx, s.cancelDials = context.WithCancel(context.Background())
	return s
}

// Dial opens a raft connection to a peer.
func (s *raftStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := s.wire.dialTLS(s.ctx, ProtoRaft, string(address), timeout)
	if err != nil {
		return nil, err
	}
	return s.track(conn)
}

// Accept returns the next incoming connection from a peer.
func (s *raftStream) Accept() (net.Conn, error) {
	conn, err := s.connQueue.Accept()
	if err != nil {
		return nil, err
	}
	kept, err := s.track(conn)
	if err != nil {
		return nil, err
	}
	return &raftRequests{Conn: kept}, nil
}

// Close closes all connections and cancels pending dials.
func (s *raftStream) Close() error {
	s.cancelDials()
	s.mu.Lock()
	conns := s.conns
	s.conns = nil
	s.mu.Unlock()
	for c := range conns {
		_ = c.Conn.Close()
	}
	return s.connQueue.Close()
}

func (s *raftStream) track(conn net.Conn) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns == nil {
		_ = conn.Close()
		return nil, net.ErrClosed
	}
	c := &raftConn{conn, s}
	s.conns[c] = true
	return c, nil
}

type raftConn struct {
	net.Conn
	stream *raftStream
}

// Close closes the connection.
func (c *raftConn) Close() error {
	c.stream.mu.Lock()
	delete(c.stream.conns, c)
	c.stream.mu.Unlock()
	return c.Conn.Close()
}

// raftRequests is an incoming Raft connection, on which a peer sends one request at a time. The
// connection may be idle between requests. Once a request has started to arrive, each read times
// out after raftStallTimeout, until the response is written.
type raftRequests struct {
	net.Conn
	begun atomic.Bool
}

func (c *raftRequests) Read(b []byte) (int, error) {
	if c.begun.Load() {
		_ = c.SetReadDeadline(time.Now().Add(raftStallTimeout))
	}
	n, err := c.Conn.Read(b)
	if err != nil {
		// Close the connection after a failed read. Otherwise Raft would keep waiting for the rest
		// of the message.
		_ = c.Close()
	}
	c.begun.Store(true)
	return n, err
}

func (c *raftRequests) Write(b []byte) (int, error) {
	c.begun.Store(false)
	_ = c.SetReadDeadline(time.Time{})
	return c.Conn.Write(b)
}
