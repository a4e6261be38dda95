package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/rpc"
	"choir.example/privacy/seal"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
)

const (
	handshakeTimeout = time.Minute          // a fleet that returns at once queues for the processors
	acceptBackoff    = 5 * time.Millisecond // after a failed accept; it doubles up to a second
)

// peerBackoff reconnects to a peer quickly, as it may only have restarted and rounds wait for it.
var peerBackoff = grpc.ConnectParams{
	Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2,
		MaxDelay: 2 * time.Second},
	MinConnectTimeout: 2 * time.Second,
}

// Wire is the coordinator's only port and all its connections. Every accepted connection uses TLS
// 1.3, and the protocol negotiated in the handshake selects gRPC, raft, gossip or the console. Wire
// tracks incoming and outgoing connections, so that Kill cuts them all at once.
type Wire struct {
	Listener  net.Listener
	DialTCP   func(ctx context.Context, address string) (net.Conn, error)
	ServerTLS *tls.Config
	ClientTLS func(proto string, want func(seal.Identity) error) *tls.Config
	Identify  func(tls.ConnectionState) (seal.Identity, error)
	Allowed   func(proto string, role seal.Role) bool
	Log       *slog.Logger
	// CountRefused is called for each refused connection.
	CountRefused func()
	// NodeConnected is called when a node's connection begins or ends; may be nil.
	NodeConnected func(name string, connected bool)
	Address       net.Addr
	queues        map[string]*connQueue
	wg            sync.WaitGroup
	killed        chan struct{} // closed by kill
	// most handshakes under way; a further one closes the oldest, so nobody can block the port
	maxHandshakes int
	cpuSlots      chan struct{} // one for each handshake that computes

	mu      sync.Mutex // guards the fields below
	conns   map[*trackedConn]bool
	waiting []*trackedConn // for the end of their handshake, oldest first
	dead    bool
}

// Address is the address of a listener, as text.
type Address string

func (a Address) Network() string { return "tcp" }
func (a Address) String() string  { return string(a) }

// Prepare creates the queues of the protocols. Start accepts connections until Close or Kill.
func (w *Wire) Prepare() {
	w.conns = map[*trackedConn]bool{}
	w.killed = make(chan struct{})
	w.cpuSlots = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))
	w.maxHandshakes = handshakeLimit()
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
				// Somebody else closed the listener. End gRPC, and with it the coordinator's Run, instead of
				// listening to nothing.
				_ = w.queues[ProtoGRPC].Close()
			}
			return
		}
		if err != nil { // for example, too many open files
			w.Log.Warn("accept connection", "error", err, "again_in", pause)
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
		w.beginHandshake(tracked)
		w.wg.Go(func() { w.handshake(tracked) })
	}
}

// beginHandshake records a new handshake. If too many are under way it closes the oldest, which
// makes room for new callers.
func (w *Wire) beginHandshake(t *trackedConn) {
	w.mu.Lock()
	w.waiting = append(w.waiting, t)
	var oldest *trackedConn
	if len(w.waiting) > w.maxHandshakes {
		oldest = w.waiting[0]
		w.waiting = w.waiting[1:]
	}
	w.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
}

// endHandshake records the end of a handshake.
func (w *Wire) endHandshake(t *trackedConn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting = slices.DeleteFunc(w.waiting, func(o *trackedConn) bool { return o == t })
}

// handshake completes the TLS handshake and passes the connection to its protocol.
func (w *Wire) handshake(conn *trackedConn) {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	turns := &throttledConn{Conn: conn, cpuSlots: w.cpuSlots}
	tc := tls.Server(&rpc.RecordBatcher{Conn: turns}, w.ServerTLS)
	err := tc.HandshakeContext(ctx)
	turns.end()
	w.endHandshake(conn)
	if err != nil {
		w.CountRefused()
		w.Log.Debug("handshake refused", "from", conn.RemoteAddr().String(), "error", err)
		_ = conn.Close()
		return
	}
	proto := tc.ConnectionState().NegotiatedProtocol
	id := seal.Identity{Role: seal.RoleNone}
	if len(tc.ConnectionState().PeerCertificates) > 0 {
		id, _ = w.Identify(tc.ConnectionState()) // verified in the handshake
	}
	conn.setPeer(id)
	if proto != ProtoGRPC { // gRPC checks each call instead
		if !w.Allowed(proto, id.Role) {
			w.CountRefused()
			w.Log.Warn("connection refused", "protocol", proto, "caller", CallerName(id))
			_ = tc.Close()
			return
		}
	}
	w.queues[proto].push(tc)
}

// track registers a raw connection. After Kill it closes the connection at once.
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

// trackedConn is a connection that the wire tracks until it is closed.
type trackedConn struct {
	net.Conn
	wire      *Wire
	peer      atomic.Pointer[seal.Identity] // the caller, once it is known
	announced bool                          // NodeConnected was called; guarded by the wire's mu
}

// setPeer records the caller's identity. A caller without a certificate has none.
func (t *trackedConn) setPeer(id seal.Identity) {
	if id.Role == seal.RoleNone {
		return
	}
	t.peer.Store(&id)
	if id.Role != seal.RoleNode || t.wire.NodeConnected == nil {
		return
	}
	t.wire.mu.Lock()
	t.announced = t.wire.conns[t] // false if it is closed already
	announced := t.announced
	t.wire.mu.Unlock()
	if announced {
		t.wire.NodeConnected(id.Name, true)
	}
}

// Recheck closes the connections of callers that check refuses.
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
		w.Log.Info("connection closed: the caller is no longer admitted", "caller", CallerName(*id),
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
	t.wire.mu.Unlock()
	if announced {
		t.wire.NodeConnected(t.peer.Load().Name, false)
	}
	return t.Conn.Close()
}

// dial opens a raw, tracked connection.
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

// DialRaw is dial for gRPC.
func (w *Wire) DialRaw(ctx context.Context, address string) (net.Conn, error) {
	conn, err := w.dial(ctx, address)
	if err != nil {
		return nil, err // no typed nil
	}
	return conn, nil
}

// dialTLS opens a TLS connection to a coordinator for one protocol.
func (w *Wire) dialTLS(
	ctx context.Context, proto, address string, timeout time.Duration,
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := w.dial(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("dial %s at %s: %w", proto, address, err)
	}
	tc := tls.Client(conn, w.ClientTLS(proto, nil))
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("dial %s at %s: %w", proto, address, err), conn.Close())
	}
	if id, err := w.Identify(tc.ConnectionState()); err == nil { // it was verified in the handshake
		conn.setPeer(id)
	}
	return tc, nil
}

// DialPeer makes a gRPC connection to a coordinator. The handshake checks the coordinator's name.
func (w *Wire) DialPeer(name, address string) (*grpc.ClientConn, error) {
	config := w.ClientTLS(ProtoGRPC, func(id seal.Identity) error {
		if id.Name != name {
			return fmt.Errorf("coordinator %s answers instead of %s", id.Name, name)
		}
		return nil
	})
	line := &peerDialer{wire: w}
	return rpc.Dial(address, line.dial, config, append(rpc.ClientOptions(),
		grpc.WithConnectParams(peerBackoff), grpc.WithChainUnaryInterceptor(line.closeIfIdle))...)
}

// Kill closes all connections and refuses new ones from then on. It may be called again.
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

// Close kills the wire and waits for the goroutines that Start began.
func (w *Wire) Close() {
	w.Kill()
	for _, q := range w.queues {
		_ = q.Close()
	}
	w.wg.Wait()
}

// ServerCredentials tells gRPC that the TLS handshake is complete.
func (w *Wire) ServerCredentials() credentials.TransportCredentials { return completedHandshake{} }

// ListenerFor returns the accepted connections of one protocol.
func (w *Wire) ListenerFor(proto string) net.Listener { return w.queues[proto] }

// completedHandshake are server credentials for connections whose handshake is complete.
type completedHandshake struct {
	credentials.TransportCredentials
}

func (completedHandshake) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	tc, ok := conn.(*tls.Conn)
	if !ok {
		return nil, nil, fmt.Errorf("connection of type %T has no TLS", conn)
	}
	if records, ok := tc.NetConn().(*rpc.RecordBatcher); ok {
		conn = records.Over(tc)
	}
	return conn, credentials.TLSInfo{
		State:          tc.ConnectionState(),
		CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}

func (completedHandshake) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (h completedHandshake) Clone() credentials.TransportCredentials { return h }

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

// Close makes Accept fail.
func (q *connQueue) Close() error {
	q.once.Do(func() { close(q.closed) })
	return nil
}

// Addr is the coordinator's address.
func (q *connQueue) Addr() net.Addr { return q.address }
