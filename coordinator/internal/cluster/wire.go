package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/rpc"
	"choir.example/internal/rpc/dialer"
	"choir.example/privacy/seal"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
)

const (
	// handshakeTimeout is the time limit for a TLS handshake. It is long because handshakes have to
	// wait for the CPU when all nodes reconnect at once.
	handshakeTimeout = time.Minute
	// acceptBackoff is the initial delay after a failure to accept a connection. The delay doubles
	// with each further failure, up to 1 s.
	acceptBackoff = 5 * time.Millisecond
)

// peerBackoff makes gRPC reconnect to a peer quickly, because the peer may only have restarted and
// rounds may be waiting for it.
var peerBackoff = grpc.ConnectParams{
	Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2,
		MaxDelay: 2 * time.Second},
	MinConnectTimeout: 2 * time.Second,
}

// Wire manages the coordinator's single port and all its connections. Every accepted connection
// uses TLS 1.3, and the protocol negotiated in the handshake (ALPN) selects gRPC, Raft, gossip or
// the console. That connection may arrive inside a WebSocket; see proxied.go. Wire tracks incoming
// and outgoing connections so that Kill can close them all at once.
type Wire struct {
	Listener  net.Listener
	DialTCP   func(ctx context.Context, address string) (net.Conn, error)
	ServerTLS *tls.Config
	ClientTLS func(proto string, want func(seal.Identity) error) *tls.Config
	Identify  func(tls.ConnectionState) (seal.Identity, error)
	Allowed   func(proto string, role seal.Role) bool
	Log       *slog.Logger
	// CountRefused is called for each rejected connection.
	CountRefused func()
	// NodeConnected is called when a node connects or disconnects. It may be nil.
	NodeConnected func(name string, connected bool)
	Address       net.Addr
	queues        map[string]*connQueue
	wg            sync.WaitGroup
	killed        chan struct{} // closed by Kill
	// maxAnonymous is the maximum number of accepted connections that have shown no certificate.
	maxAnonymous int
	// cpuSlots is a semaphore that limits how many TLS handshakes use the CPU at once.
	cpuSlots chan struct{}

	mu    sync.Mutex // guards the fields below
	conns map[*trackedConn]bool
	// callers holds each caller's accepted connections, oldest first. See connections.go.
	callers map[caller][]*trackedConn
	dead    bool
}

// Address is a host:port string that implements net.Addr.
type Address string

func (a Address) Network() string { return "tcp" }
func (a Address) String() string  { return string(a) }

// Prepare creates a connection queue for each protocol. It must be called before Start.
func (w *Wire) Prepare() {
	w.conns = map[*trackedConn]bool{}
	w.killed = make(chan struct{})
	w.cpuSlots = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))
	w.callers = map[caller][]*trackedConn{}
	w.maxAnonymous = anonymousLimit()
	w.queues = map[string]*connQueue{}
	for _, proto := range Protocols() {
		w.queues[proto] = &connQueue{address: w.Address, conns: make(chan net.Conn),
			closed: make(chan struct{})}
	}
}

func (w *Wire) Start() { w.wg.Go(w.accept) }

func (w *Wire) accept() {
	for pause := acceptBackoff; ; {
		conn, err := w.Listener.Accept()
		if errors.Is(err, net.ErrClosed) || err != nil && w.isDead() {
			if !w.isDead() {
				// Something other than the Wire closed the listener, so the coordinator can no
				// longer accept connections. Stop the gRPC server, which makes Coordinator.Run
				// return.
				_ = w.queues[ProtoGRPC].Close()
			}
			return
		}
		// The error may be temporary, such as too many open files, so retry after a delay.
		if err != nil {
			w.Log.Warn("could not accept a connection", "error", err, "again_in", pause)
			select {
			case <-time.After(pause):
			case <-w.killed:
			}
			pause = min(2*pause, time.Second)
			continue
		}
		pause = acceptBackoff
		tracked, err := w.track(conn)
		if err != nil {
			return
		}
		w.countFor(tracked, caller{})
		w.wg.Go(func() { w.handshake(tracked) })
	}
}

// handshake completes the TLS handshake of an incoming connection. It then passes the connection to
// the listener for the protocol that the client selected.
func (w *Wire) handshake(conn *trackedConn) {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	tc, err := w.secure(ctx, conn)
	stop()
	if err != nil {
		w.CountRefused()
		w.Log.Debug("TLS handshake failed", "from", conn.RemoteAddr().String(), "error", err)
		_ = conn.Close()
		return
	}
	proto := tc.ConnectionState().NegotiatedProtocol
	id := seal.Identity{Role: seal.RoleNone}
	if len(tc.ConnectionState().PeerCertificates) > 0 {
		// The error can be ignored, because the TLS handshake has already verified the certificate.
		id, _ = w.Identify(tc.ConnectionState())
	}
	conn.setPeer(id)
	if id.Role != seal.RoleNone {
		w.countFor(conn, caller{id.Role, id.Name})
	}
	// Check that the caller's role may use this protocol. gRPC connections are exempt, because each
	// gRPC call is authorised separately.
	if proto != ProtoGRPC {
		if !w.Allowed(proto, id.Role) {
			w.CountRefused()
			w.Log.Warn("connection rejected: the caller may not use this protocol",
				"protocol", proto, "caller", CallerName(id))
			_ = tc.Close()
			return
		}
	}
	w.queues[proto].push(tc)
}

// track registers a TCP connection so that Kill can close it. If Kill has already been called,
// track closes the connection and returns an error.
func (w *Wire) track(conn net.Conn) (*trackedConn, error) {
	t := &trackedConn{Conn: conn, wire: w}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.dead {
		_ = conn.Close()
		return nil, net.ErrClosed
	}
	w.conns[t] = true
	return t, nil
}

func (w *Wire) isDead() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.dead
}

// trackedConn is a connection that the Wire tracks until it is closed.
type trackedConn struct {
	net.Conn
	wire *Wire
	peer atomic.Pointer[seal.Identity] // the peer's identity, once it is known
	// announced is true if this connection was reported to NodeConnected, so that Close must report
	// the disconnection too. It is guarded by wire.mu.
	announced bool
	// caller is the key under which wire.callers lists the connection. It is guarded by wire.mu.
	caller caller
}

// setPeer records the peer's identity. It does nothing for a peer without a certificate.
func (t *trackedConn) setPeer(id seal.Identity) {
	if id.Role == seal.RoleNone {
		return
	}
	t.peer.Store(&id)
	if id.Role != seal.RoleNode || t.wire.NodeConnected == nil {
		return
	}
	t.wire.mu.Lock()
	// Report the node as connected only if the connection is still open. Otherwise no matching
	// disconnection would ever be reported.
	t.announced = t.wire.conns[t]
	announced := t.announced
	t.wire.mu.Unlock()
	if announced {
		t.wire.NodeConnected(id.Name, true)
	}
}

// Recheck disconnects peers that are no longer authorised. It calls check with the identity of each
// connected peer, and closes the connection if check returns an error.
func (w *Wire) Recheck(check func(seal.Identity) error) {
	w.mu.Lock()
	var gone []*trackedConn
	for t := range w.conns {
		if id := t.peer.Load(); id != nil && check(*id) != nil {
			gone = append(gone, t)
		}
	}
	w.mu.Unlock()
	for _, t := range gone {
		id := t.peer.Load()
		w.Log.Info("connection closed: the caller is no longer authorised", "caller", CallerName(*id),
			"from", t.RemoteAddr().String())
		_ = t.Close()
	}
}

// Close closes the connection.
func (t *trackedConn) Close() error {
	t.wire.mu.Lock()
	announced := t.announced
	t.announced = false
	delete(t.wire.conns, t)
	t.wire.uncount(t)
	t.wire.mu.Unlock()
	if announced {
		t.wire.NodeConnected(t.peer.Load().Name, false)
	}
	return t.Conn.Close()
}

// dial opens a TCP connection without TLS, and registers it so that Kill can close it.
func (w *Wire) dial(ctx context.Context, address string) (*trackedConn, error) {
	if w.isDead() {
		return nil, net.ErrClosed
	}
	conn, err := w.DialTCP(ctx, address)
	if err != nil {
		return nil, err
	}
	return w.track(conn)
}

// DialRaw opens a TCP connection without TLS, for use as a gRPC dialer. Kill closes the connection.
func (w *Wire) DialRaw(ctx context.Context, address string) (net.Conn, error) {
	conn, err := w.dial(ctx, address)
	if err != nil {
		return nil, err // Return a literal nil. A nil *trackedConn would become a non-nil net.Conn.
	}
	return conn, nil
}

// dialTLS opens a TLS connection to a coordinator for one protocol.
func (w *Wire) dialTLS(
	ctx context.Context, proto, address string, timeout time.Duration,
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var conn *trackedConn
	transport := func(ctx context.Context, address string) (_ net.Conn, err error) {
		if conn, err = w.dial(ctx, address); err != nil {
			return nil, err
		}
		return conn, nil
	}
	tc, err := dialer.TLS(ctx, transport, address, w.ClientTLS(proto, nil))
	if err != nil {
		return nil, fmt.Errorf("dial %s at %s: %w", proto, address, err)
	}
	// Record which coordinator this connection leads to. The TLS handshake has already verified its
	// certificate.
	if id, err := w.Identify(tc.ConnectionState()); err == nil {
		conn.setPeer(id)
	}
	return tc, nil
}

// DialPeer makes a gRPC connection to a coordinator. The handshake checks the coordinator's name.
func (w *Wire) DialPeer(name, address string) (*grpc.ClientConn, error) {
	config := w.ClientTLS(ProtoGRPC, func(id seal.Identity) error {
		if id.Name != name {
			return fmt.Errorf("connected to coordinator %s; expected %s", id.Name, name)
		}
		return nil
	})
	line := &peerDialer{wire: w}
	return rpc.Dial(address, line.dial, config, append(rpc.ClientOptions(),
		grpc.WithConnectParams(peerBackoff), grpc.WithChainUnaryInterceptor(line.closeIfIdle))...)
}

// Kill closes all connections and rejects new ones. It is idempotent.
func (w *Wire) Kill() {
	w.mu.Lock()
	if !w.dead {
		close(w.killed)
	}
	w.dead = true
	conns := w.conns
	w.conns = map[*trackedConn]bool{}
	w.mu.Unlock()
	_ = w.Listener.Close()
	for t := range conns {
		_ = t.Conn.Close()
	}
}

// Close calls Kill and waits for the goroutines launched by Start.
func (w *Wire) Close() {
	w.Kill()
	for _, q := range w.queues {
		_ = q.Close()
	}
	w.wg.Wait()
}

// ServerCredentials returns gRPC server credentials for connections whose TLS handshake the Wire
// has already completed.
func (w *Wire) ServerCredentials() credentials.TransportCredentials { return rpc.EstablishedTLS() }

// ListenerFor returns a listener for the accepted connections of one protocol.
func (w *Wire) ListenerFor(proto string) net.Listener { return w.queues[proto] }

// connQueue is a listener that returns the connections pushed to it.
type connQueue struct {
	address net.Addr
	conns   chan net.Conn
	once    sync.Once
	closed  chan struct{}
}

func (q *connQueue) push(conn net.Conn) {
	select {
	case q.conns <- conn:
	case <-q.closed:
		_ = conn.Close()
	}
}

// Accept returns the next connection.
func (q *connQueue) Accept() (net.Conn, error) {
	select {
	case conn := <-q.conns:
		return conn, nil
	case <-q.closed:
		return nil, net.ErrClosed
	}
}

// Close makes pending and future Accept calls fail.
func (q *connQueue) Close() error {
	q.once.Do(func() { close(q.closed) })
	return nil
}

// Addr returns the coordinator's address.
func (q *connQueue) Addr() net.Addr { return q.address }
