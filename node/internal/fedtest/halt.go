package fedtest

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"choir.example/internal/rpc"
)

// Halt simulates a coordinator that was stopped by SIGSTOP. Existing connections stay open and new
// ones succeed, but the node receives no data.
type Halt struct{ Stopped atomic.Bool }

// haltedConn is a connection whose reads block while Halt.Stopped is true.
type haltedConn struct {
	net.Conn
	of     *Halt
	closed chan struct{}
	close  func() error
}

func (c *haltedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.of.Stopped.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *haltedConn) Close() error { return c.close() }

// Over wraps a dialer so that h controls its connections to the given address.
func (h *Halt) Over(dial rpc.Dialer, address string) rpc.Dialer {
	return func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := dial(ctx, to)
		if err != nil || to != address {
			return conn, err
		}
		closed := make(chan struct{})
		return &haltedConn{conn, h, closed,
			sync.OnceValue(func() error { close(closed); return conn.Close() })}, nil
	}
}
