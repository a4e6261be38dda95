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

// maxIdleOnTimeout is how long a connection may be silent before a call that times out on it closes
// it.
const maxIdleOnTimeout = 1500 * time.Millisecond

// peerDialer is the connection under a gRPC client of another coordinator. If a call times out and
// the connection has been silent, peerDialer closes it, so the next call makes a new one. Otherwise
// the kernel would keep data for a dead peer for a quarter of an hour. Bytes of any call count, so
// a slow network does not pass for a dead one.
type peerDialer struct {
	wire *Wire
	conn atomic.Pointer[idleTrackingConn]
}

// idleTrackingConn remembers when data last arrived.
type idleTrackingConn struct {
	net.Conn
	since    time.Time
	lastRead atomic.Int64 // nanoseconds after since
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

// closeIfIdle is a gRPC interceptor that closes a silent connection after a timeout.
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
