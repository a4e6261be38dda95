package cluster

import "net"

// throttledConn limits how many TLS handshakes use the CPU at once, so that thousands of handshakes
// do not starve Raft and RPCs. A handshake acquires a shared semaphore when data arrives, and
// releases it before its next read or write. A slow or idle client therefore never holds the
// semaphore.
type throttledConn struct {
	net.Conn
	// cpuSlots is the semaphore that all handshakes share. This field is set to nil after the
	// connection's handshake, which turns throttling off.
	cpuSlots chan struct{}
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
