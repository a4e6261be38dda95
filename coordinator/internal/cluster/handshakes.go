package cluster

import (
	"net"

	"choir.example/internal/platform/sockets"
)

// throttledConn lets a handshake compute only during its turn, so that thousands of handshakes
// leave processors for raft and for calls. A turn begins when data has arrived, and ends at the
// next read or write, so a slow or silent caller holds none.
type throttledConn struct {
	net.Conn
	cpuSlots chan struct{} // nil after the handshake
	holds    bool
}

func (c *throttledConn) Read(b []byte) (int, error) {
	c.yield()
	n, err := c.Conn.Read(b)
	if c.cpuSlots != nil && err == nil {
		c.cpuSlots <- struct{}{}
		c.holds = true
	}
	return n, err
}

func (c *throttledConn) Write(b []byte) (int, error) {
	c.yield()
	return c.Conn.Write(b)
}

func (c *throttledConn) yield() {
	if c.holds {
		c.holds = false
		<-c.cpuSlots
	}
}

// end is called after the handshake, before anybody else has the connection.
func (c *throttledConn) end() {
	c.yield()
	c.cpuSlots = nil
}

// handshakeLimit returns how many handshakes may be under way: enough for a fleet that returns at
// once, but only half of the files that the process may open.
func handshakeLimit() int {
	return int(min(sockets.Limit()/2, 8192))
}
