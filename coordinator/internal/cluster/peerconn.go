package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// maxIdleOnTimeout is used to detect dead connections to peers. When a call times out, its
// connection is closed if no data has arrived on it for this long.
const maxIdleOnTimeout = 1500 * time.Millisecond

// peerDialer manages the connection that a gRPC client uses to reach another coordinator. If a call
// times out and no data has arrived recently, peerDialer closes the connection so that the next
// call reconnects. Otherwise the kernel would keep retransmitting to a dead peer for 15 minutes.
// Data received for any call counts as activity, so a slow network is not mistaken for a dead peer.
type peerDialer struct {
	wire *Wire
	conn atomic.Pointer[idleTrackingConn]
}

// idleTrackingConn is a connection that records when data last arrived.
type idleTrackingConn struct {
	net.Conn
	since time.Time
	// lastRead is the time at which data last arrived, stored as an offset in nanoseconds from
	// c.since.
	lastRead atomic.Int64
}

func (c *idleTrackingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.lastRead.Store(int64(time.Since(c.since)))
	}
	return n, err
}

func (c *idleTrackingConn) idle() time.Duration {
	return time.Since(c.since) - time.Duration(c.lastRead.Load())
}

func (l *peerDialer) dial(ctx context.Context, address string) (net.Conn, error) {
	raw, err := l.wire.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	conn := &idleTrackingConn{Conn: raw, since: time.Now()}
	l.conn.Store(conn)
	return conn, nil
}

// closeIfIdle is a gRPC interceptor that closes the connection if a call times out and the
// connection is idle.
func (l *peerDialer) closeIfIdle(
	ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker,
	opts ...grpc.CallOption,
) error {
	err := call(ctx, method, req, reply, cc, opts...)
	if conn := l.conn.Load(); conn != nil && status.Code(err) == codes.DeadlineExceeded &&
		conn.idle() > maxIdleOnTimeout {
		_ = conn.Close()
	}
	return err
}
