package cluster

import (
	"net"

	"choir.example/internal/platform/sockets"
)

// turnConn lets a handshake compute only during its turn, so that thousands of handshakes leave
// processors for raft and for calls. A turn begins when data has arrived, and ends at the next read
// or write, so a slow or silent caller holds none.
type turnConn struct {
	net.Conn
	turns chan struct{} // nil after the handshake
	holds bool
}

func (c *turnConn) Read(b []byte) (int, error) {
	c.yield()
	n, err := c.Conn.Read(b)
	if c.turns != nil && err == nil {
		c.turns <- struct{}{}
		c.holds = true
	}
	return n, err
}

func (c *turnConn) Write(b []byte) (int, error) {
	c.yield()
	return c.Conn.Write(b)
}

func (c *turnConn) yield() {
	if c.holds {
		c.holds = false
		<-c.turns
	}
}

// end is called after the handshake, before anybody else has the connection.
func (c *turnConn) end() {
	c.yield()
	c.turns = nil
}

// handshakeLimit returns how many handshakes may be under way: enough for a fleet that returns at
// once, but only half of the files that the process may open.
func handshakeLimit() int {
	return int(min(sockets.Limit()/2, 8192))
}
