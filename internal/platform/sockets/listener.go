package sockets

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
)

// maxConnections is the number of connections that one port keeps open.
const maxConnections = 2048

// Bound limits the open connections of a listener. At the limit, a new connection closes the one
// that has been silent for the longest time. netutil.LimitListener would make the new one wait
// instead, so that idle connections could lock out every client.
func Bound(l net.Listener) net.Listener {
	// A process has several ports, and must still be able to open its files.
	return bound(l, int(min(Limit()/8, maxConnections)))
}

func bound(l net.Listener, limit int) net.Listener {
	return &boundedListener{Listener: l, limit: limit, open: map[*boundedConn]struct{}{}}
}

type boundedListener struct {
	net.Listener
	limit int
	// clock counts accepts, reads and writes. It orders the connections by their last activity.
	clock atomic.Uint64

	mu   sync.Mutex // guards open
	open map[*boundedConn]struct{}
}

func (l *boundedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &boundedConn{Conn: conn, listener: l}
	c.touch()
	if evicted := l.add(c); evicted != nil {
		_ = evicted.Close()
	}
	return c, nil
}

// add records a connection, and returns the one that must make room for it, if any.
func (l *boundedListener) add(c *boundedConn) (evicted *boundedConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) >= l.limit {
		for other := range l.open {
			if evicted == nil || other.active.Load() < evicted.active.Load() {
				evicted = other
			}
		}
		delete(l.open, evicted)
	}
	l.open[c] = struct{}{}
	return evicted
}

type boundedConn struct {
	net.Conn
	listener *boundedListener
	active   atomic.Uint64 // the listener's clock at the last activity
}

func (c *boundedConn) touch() { c.active.Store(c.listener.clock.Add(1)) }

func (c *boundedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.touch()
	}
	return n, err
}

func (c *boundedConn) Write(b []byte) (int, error) {
	c.touch()
	return c.Conn.Write(b)
}

// CloseWrite lets net/http deliver an error reply to a client that is still uploading.
func (c *boundedConn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return errors.ErrUnsupported
}

func (c *boundedConn) Close() error {
	c.listener.mu.Lock()
	delete(c.listener.open, c)
	c.listener.mu.Unlock()
	return c.Conn.Close()
}
