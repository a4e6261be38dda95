package cluster

import (
	"net"

	"choir.example/internal/platform/sockets"
)

// throttledConn limits how many TLS handshakes use the CPU at once, so that thousands of handshakes
// do not starve Raft and RPCs. A handshake acquires a CPU slot when data arrives and releases it at
// the next read or write, so a slow or idle client never holds a slot.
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

// end turns throttling off. It must be called after the handshake, before other goroutines use the
// connection.
func (c *throttledConn) end() {
	c.yield()
	c.cpuSlots = nil
}

// handshakeLimit returns the maximum number of concurrent handshakes. The limit allows a large
// fleet to reconnect at once, but is at most half of the process's open file limit.
func handshakeLimit() int {
	return int(min(sockets.Limit()/2, 8192))
}
