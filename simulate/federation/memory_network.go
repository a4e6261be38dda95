package federation

import (
	"context"
	"fmt"
	"net"
	"syscall"

	"google.golang.org/grpc/test/bufconn"
)

// NewMemoryNetwork returns an in-memory network that uses no sockets. It carries the same bytes as
// a loopback network, but needs no system calls and is not limited by the number of ports.
func NewMemoryNetwork() *Network {
	n := NewNetwork()
	n.memory = map[string]*memoryListener{}
	return n
}

// memoryBufferSize is the number of bytes that an in-memory connection buffers in each direction.
// It is enough for one TLS record.
const memoryBufferSize = 17 << 10

// memoryListener is a listener on an in-memory network.
type memoryListener struct {
	*bufconn.Listener
	address *net.TCPAddr // unique within the network; not a real address on this machine
}

// listenMemory opens a listener at address, or at a new address if address is empty.
func (n *Network) listenMemory(name, address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	at := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: len(n.memory) + 1}
	if address != "" {
		var err error
		if at, err = net.ResolveTCPAddr("tcp", address); err != nil {
			return nil, fmt.Errorf("listen for %s again: %w", name, err)
		}
	}
	l := &memoryListener{bufconn.Listen(memoryBufferSize), at}
	n.memory[at.String()], n.names[at.String()] = l, name
	return l, nil
}

// Accept waits for a connection.
func (l *memoryListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, net.ErrClosed
	}
	return memoryConn{c, l.address, dialerAddr}, nil
}

// Addr returns the listener's address.
func (l *memoryListener) Addr() net.Addr { return l.address }

// dialMemory connects to the in-memory listener at address.
func (n *Network) dialMemory(ctx context.Context, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.memory[address]
	n.mu.Unlock()
	if l == nil {
		return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
	}
	c, err := l.DialContext(ctx)
	if ctx.Err() != nil {
		return nil, fmt.Errorf("dial %s: %w", address, ctx.Err())
	}
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
	}
	return memoryConn{c, dialerAddr, l.address}, nil
}

// dialerAddr is the local address of every outgoing in-memory connection.
var dialerAddr = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}

// memoryConn is an in-memory connection that reports a local and a remote address, as a TCP
// connection does.
type memoryConn struct {
	net.Conn
	local, remote net.Addr
}

// LocalAddr returns the local network address.
func (c memoryConn) LocalAddr() net.Addr { return c.local }

// RemoteAddr returns the remote network address.
func (c memoryConn) RemoteAddr() net.Addr { return c.remote }
