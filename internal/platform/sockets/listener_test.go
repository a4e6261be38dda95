package sockets

import (
	"net"
	"slices"
	"testing"
)

type fakeConn struct {
	net.Conn
	closed bool
}

func (c *fakeConn) Read(b []byte) (int, error)  { return len(b), nil }
func (c *fakeConn) Write(b []byte) (int, error) { return len(b), nil }
func (c *fakeConn) Close() error                { c.closed = true; return nil }

type fakeListener struct {
	net.Listener
	accepted []*fakeConn
}

func (l *fakeListener) Accept() (net.Conn, error) {
	c := &fakeConn{}
	l.accepted = append(l.accepted, c)
	return c, nil
}

func TestANewConnectionClosesTheLongestSilent(t *testing.T) {
	inner := &fakeListener{}
	l := bound(inner, 3)
	accept := func(wantClosed ...int) net.Conn {
		t.Helper()
		conn, _ := l.Accept()
		for i, c := range inner.accepted {
			if c.closed != slices.Contains(wantClosed, i) {
				t.Fatalf("after %d connections, number %d: closed is %t", len(inner.accepted), i, c.closed)
			}
		}
		return conn
	}
	reading, writing := accept(), accept()
	accept()
	_, _ = reading.Read([]byte{0})
	_, _ = writing.Write([]byte{0})
	_ = accept(2).Close()
	accept(2, 3) // takes the free place
	accept(0, 2, 3)
}
