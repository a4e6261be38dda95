package transport

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// network is a network that a node can leave. Its old connections then stop working without an
// error.
type network struct {
	mu   sync.Mutex // guards left
	left chan struct{}
}

func (n *network) leave() {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.left)
	n.left = make(chan struct{})
}

// over routes a client's connections through the network.
func (n *network) over(c *Client) {
	dial := c.dial
	c.dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		return &leftConn{Conn: conn, left: n.left, closed: make(chan struct{})}, nil
	}
}

type leftConn struct {
	net.Conn
	left   <-chan struct{}
	once   sync.Once
	closed chan struct{}
}

func (c *leftConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	select {
	case <-c.left:
		<-c.closed
		return 0, net.ErrClosed
	default:
		return n, err
	}
}

func (c *leftConn) Write(b []byte) (int, error) {
	select {
	case <-c.left:
		return len(b), nil // as if written to the kernel's buffer
	default:
		return c.Conn.Write(b)
	}
}

func (c *leftConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// If a node's address changes, all its connections die silently. It reaches a coordinator again
// within a minute.
func TestPollAfterTheAddressChanged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		var away atomic.Value
		for _, name := range []string{"c1", "c2"} {
			p.Coordinator(name,
				&fedtest.Service{OnPoll: func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply,
					error) {
					if away.Load() == name {
						return nil, status.Error(codes.Unavailable, "away")
					}
					return fedtest.Hold(ctx, r)
				}})
		}
		c, n := p.client("c1", "c2"), &network{left: make(chan struct{})}
		n.over(c)
		poll := func() time.Duration {
			t.Helper()
			begun := time.Now()
			if _, err := c.Poll(t.Context(), &choirv1.PollRequest{WaitMs: 20_000}); err != nil {
				t.Fatal(err)
			}
			return time.Since(begun)
		}
		for _, name := range []string{"c1", "c2"} { // so that the client is connected to both
			away.Store(name)
			poll()
		}
		away.Store("")
		n.leave()
		if took := poll(); took > time.Minute {
			t.Errorf("answered after %v", took)
		}
	})
}

// If the only coordinator moves to another address, nodes find it again, because they dial its
// name.
func TestSingleCoordinatorMoves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		p.Coordinator("c1", &fedtest.Service{OnPoll: fedtest.Hold})
		c, n := p.client("c1"), &network{left: make(chan struct{})}
		n.over(c)
		var dialled []string
		dial := c.dial
		c.dial = func(ctx context.Context, address string) (net.Conn, error) {
			dialled = append(dialled, address)
			return dial(ctx, address)
		}
		for range 2 {
			begun := time.Now()
			if _, err := c.Poll(t.Context(), &choirv1.PollRequest{WaitMs: 20_000}); err != nil ||
				time.Since(begun) > time.Minute {
				t.Errorf("after %v: %v", time.Since(begun), err)
			}
			n.leave()
		}
		if len(dialled) < 2 || dialled[0] != dialled[len(dialled)-1] {
			t.Errorf("it dialled %q", dialled)
		}
	})
}
