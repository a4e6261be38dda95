package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/rpc"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
)

// link is the connection to one coordinator. The kernel keeps the connections of a stopped or hung
// process alive, so if no data arrives for a while during a call, the node sends a probe. If the
// probe gets no response either, the call fails over to another coordinator. The connection is
// closed only after a much longer silence, because the network may be slow or the coordinator busy.
type link struct {
	choirv1.NodesClient
	address string
	conn    *grpc.ClientConn
	client  *Client

	dials atomic.Int64 // number of connections opened
	// `drops` counts the connections that were closed after being open for longer than
	// quietTimeout. The function callAt uses this count to detect that a connection was dropped
	// during a call.
	drops    atomic.Int64
	received atomic.Int64 // bytes received
	// signer caches the certificate chain from the last receipt that this coordinator signed. The
	// pointer is never nil.
	signer atomic.Pointer[signer]
	// belowFloor is true if the last reply to proveHead showed a protocol version below the floor.
	belowFloor atomic.Bool

	mu       sync.Mutex // guards the fields below
	lastData time.Time  // when data last arrived
	// probed is when the outstanding liveness probe was sent, or zero if no probe is outstanding.
	probed time.Time
	// dead is true if the link was closed because the coordinator stopped responding.
	dead bool
}

// errSilent is the error of a call to a coordinator that has stopped responding.
var errSilent = status.Error(codes.DeadlineExceeded, "the coordinator has stopped responding")

// connect returns a link to an address. The link does not connect until its first call.
func (c *Client) connect(address string) (*link, error) {
	l := &link{address: address, client: c}
	l.signer.Store(&signer{})
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := c.dial(ctx, address)
		if err != nil {
			return nil, err
		}
		l.dials.Add(1)
		return &watchedConn{conn, l, time.Now()}, nil
	}
	cred := &seal.Credential{Chain: c.chain, Key: c.id.Key}
	// Configure gRPC so that the node's own timeouts and backoff apply instead of gRPC's.
	params := grpc.ConnectParams{MinConnectTimeout: maxBusy, Backoff: backoff.Config{
		BaseDelay: refusedBackoff, Multiplier: 1, MaxDelay: refusedBackoff}}
	var err error
	l.conn, err = rpc.Dial(address, dial, c.TLS(cred),
		append(rpc.EdgeClientOptions(), grpc.WithConnectParams(params))...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	l.NodesClient = choirv1.NewNodesClient(l.conn)
	return l, nil
}

// isUsable reports whether the link is connected or can still connect.
func (l *link) isUsable() bool {
	s := l.conn.GetState()
	return s != connectivity.TransientFailure && s != connectivity.Shutdown
}

// watchedConn records when data arrives, so that a slow connection is not mistaken for an
// unresponsive one.
type watchedConn struct {
	net.Conn
	link   *link
	opened time.Time
}

func (c *watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.link.received.Add(int64(n))
		c.link.mu.Lock()
		c.link.lastData = time.Now()
		c.link.mu.Unlock()
	}
	return n, err
}

func (c *watchedConn) Close() error {
	if time.Since(c.opened) > quietTimeout {
		c.link.drops.Add(1)
	}
	return c.Conn.Close()
}

// silence reports how long the link has received no data. `all` is the whole duration. `probing` is
// true if a liveness probe is outstanding. In that case, `probed` is the part of the duration that
// has passed since the probe was sent.
func (l *link) silence() (all, probed time.Duration, probing bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all = time.Since(l.lastData)
	return all, min(all, time.Since(l.probed)), !l.probed.IsZero()
}

func (l *link) isDead() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dead
}

// probe checks whether the coordinator is alive. It sends a request to which every coordinator
// version responds immediately, even if the response is an error. The probe continues after the
// call that triggered it has ended. A late response still provides a round-trip measurement. If no
// data arrives at all, the link is closed.
func (l *link) probe() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.probed.IsZero() {
		return
	}
	l.probed = time.Now()
	open, answered := context.WithCancel(context.Background())
	l.client.probes.Go(func() {
		defer answered()
		ready := l.conn.GetState() == connectivity.Ready
		_, _ = choirv1.NewEnrolmentClient(l.conn).Membership(open, &choirv1.MembershipRequest{})
		l.mu.Lock()
		defer l.mu.Unlock()
		if ready && !l.lastData.Before(l.probed) {
			l.client.path.recordRoundTrip(l.lastData.Sub(l.probed))
		}
		l.probed = time.Time{}
	})
	l.client.probes.Go(func() {
		for left := deadTimeout; pause.For(open, left) == nil; {
			_, silent, _ := l.silence()
			if left = l.client.path.deadTimeout() - silent; left <= 0 {
				l.closeDead(silent)
				return
			}
		}
	})
}

// closeDead closes a link that has received no data for the duration `silent`. If no other link has
// received data for that long either, it closes all links. The node's own network address may then
// have changed, which breaks every connection.
func (l *link) closeDead(silent time.Duration) {
	c := l.client
	c.path.deadConns.Add(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	all := true
	for _, other := range c.links {
		d, _, _ := other.silence()
		all = all && d >= silent
	}
	l.mu.Lock()
	l.dead = true
	l.mu.Unlock()
	c.disconnect(func(address string) bool { return all || c.links[address] == l })
}

// TLS returns the TLS configuration for connections to coordinators in the roster. Each handshake
// is verified against the root certificate that the node currently trusts. If the coordinator
// presents newer root certificates, the node saves them.
func (c *Client) TLS(cred *seal.Credential) *tls.Config {
	config := seal.ClientTLS(cred, c.id.Trusted(), c.now, "h2", nil)
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		c.reachability.handshakes.Add(1)
		verifier := seal.ClientTLS(nil, c.id.Trusted(), c.now, "h2", c.id.Roster.Check)
		if err := verifier.VerifyConnection(cs); err != nil {
			return c.id.Clock.ExplainError(err)
		}
		if c.id.Roots != nil {
			c.id.Roots.Learn(cs.PeerCertificates, c.now())
		}
		return nil
	}
	return config
}
