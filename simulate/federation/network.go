package federation

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
)

// Network connects the members of an in-process federation, over loopback TCP or in memory. Each
// endpoint has a name. Links between endpoints can be cut and restored, and all traffic can be
// copied to a writer. Endpoints share nothing except the bytes that they exchange.
type Network struct {
	mu      sync.Mutex        // guards the fields below
	names   map[string]string // listener names, by address
	cut     map[link]bool
	conns   map[*linkConn]bool
	sent    map[string]int64 // bytes sent, by endpoint name
	capture io.Writer
	memory  map[string]*memoryListener // listeners by address; nil for a loopback network
}

// link identifies the connections in one direction between two named endpoints.
type link struct{ from, to string }

// NewNetwork returns a loopback TCP network with no endpoints.
func NewNetwork() *Network {
	return &Network{names: map[string]string{}, cut: map[link]bool{}, conns: map[*linkConn]bool{},
		sent: map[string]int64{}}
}

// Capture copies all traffic from now on, in both directions, to w.
func (n *Network) Capture(w io.Writer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.capture = w
}

// Sent returns the number of bytes, including TLS overhead, that an endpoint has sent on
// connections that it opened. A node opens all of its connections, so this covers everything that a
// node sends.
func (n *Network) Sent(name string) int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.sent[name]
}

// Listen opens a listener for the named endpoint on a free port.
func (n *Network) Listen(name string) (net.Listener, error) {
	if n.memory != nil {
		return n.listenMemory(name, "")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("listen for %s: %w", name, err)
	}
	n.name(l.Addr().String(), name)
	return l, nil
}

// Relisten reopens the named endpoint's listener on its previous address.
func (n *Network) Relisten(name, address string) (net.Listener, error) {
	if n.memory != nil {
		return n.listenMemory(name, address)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for %s again: %w", name, err)
	}
	n.name(address, name)
	return l, nil
}

func (n *Network) name(address, name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[address] = name
}

// Dialer returns the dial function for the named endpoint. Dialling over a cut link fails
// immediately.
func (n *Network) Dialer(from string) func(ctx context.Context, address string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		n.mu.Lock()
		l := link{from, n.names[address]}
		cut := n.cut[l]
		n.mu.Unlock()
		if cut {
			return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
		}
		conn, err := n.dial(ctx, address)
		if err != nil {
			return nil, err
		}
		c := &linkConn{Conn: conn, network: n, link: l}
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.cut[l] {
			_ = conn.Close()
			return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
		}
		n.conns[c] = true
		return c, nil
	}
}

func (n *Network) dial(ctx context.Context, address string) (net.Conn, error) {
	if n.memory != nil {
		return n.dialMemory(ctx, address)
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// Cut closes all connections that the first named endpoint has opened to the other named endpoints,
// and blocks new connections in that direction.
func (n *Network) Cut(from string, to ...string) {
	n.mu.Lock()
	var closing []*linkConn
	for _, name := range to {
		n.cut[link{from, name}] = true
	}
	for c := range n.conns {
		if n.cut[c.link] {
			closing = append(closing, c)
		}
	}
	n.mu.Unlock()
	for _, c := range closing {
		_ = c.Close()
	}
}

// Isolate cuts the links between the named endpoint and the others, in both directions.
func (n *Network) Isolate(name string, others ...string) {
	n.Cut(name, others...)
	for _, o := range others {
		n.Cut(o, name)
	}
}

// Rejoin undoes Isolate.
func (n *Network) Rejoin(name string, others ...string) {
	n.Heal(name, others...)
	for _, o := range others {
		n.Heal(o, name)
	}
}

// Heal undoes Cut. It allows the first named endpoint to connect to the other named endpoints
// again.
func (n *Network) Heal(from string, to ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range to {
		delete(n.cut, link{from, name})
	}
}

// linkConn is a connection in a Network. The Network can close it to simulate a failure, and can
// record its traffic.
type linkConn struct {
	net.Conn
	network *Network
	link    link
}

// Close closes the connection.
func (c *linkConn) Close() error {
	c.network.mu.Lock()
	delete(c.network.conns, c)
	c.network.mu.Unlock()
	return c.Conn.Close()
}

// Read reads from the connection and copies the bytes to the network's capture writer.
func (c *linkConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.network.recordTraffic(b[:n], "")
	return n, err
}

// Write writes b to the connection. It first adds b to the traffic count and copies it to the
// network's capture writer, so that both are up to date before the peer can read the bytes.
func (c *linkConn) Write(b []byte) (int, error) {
	c.network.recordTraffic(b, c.link.from)
	return c.Conn.Write(b)
}

// recordTraffic copies b to the writer that was set with Capture, if any. It also adds the size of
// b to the bytes that `sender` has sent. Pass an empty `sender` for bytes that were received.
func (n *Network) recordTraffic(b []byte, sender string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if sender != "" {
		n.sent[sender] += int64(len(b))
	}
	if n.capture != nil {
		// The error can be ignored, because tests capture traffic in an in-memory buffer.
		_, _ = n.capture.Write(b)
	}
}
