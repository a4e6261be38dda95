// Package freeport finds free ports for tests, where a server has to be told its port before it
// starts and so cannot let the kernel choose one.
package freeport

import (
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
)

// next counts the ports tried so far.
var next atomic.Int32

// claims keeps the sockets of claim open.
var claims sync.Map

// claim reserves a number against the tests of other packages, which run at the same time, by
// holding that UDP port until the process ends.
func claim(number int) bool {
	c, err := net.ListenPacket("udp", "127.0.0.1:"+strconv.Itoa(number))
	if err == nil {
		claims.Store(number, c)
	}
	return err == nil
}

// Port returns a loopback port that nobody listens on, never the same one twice. It is below the
// range from which the kernel takes ports for outgoing connections: otherwise one of those could
// take it before the server listens.
func Port(t testing.TB) string {
	t.Helper()
	const first, count = 20_000, 12_000
	for range count {
		number := first + (os.Getpid()*97+int(next.Add(1)))%count
		if !claim(number - count) {
			continue
		}
		port := strconv.Itoa(number)
		if l, err := net.Listen("tcp", "127.0.0.1:"+port); err == nil {
			_ = l.Close()
			return port
		}
	}
	t.Fatalf("no port from %d to %d is free", first, first+count-1)
	return ""
}

// Address returns the loopback address with such a port.
func Address(t testing.TB) string {
	t.Helper()
	return "127.0.0.1:" + Port(t)
}
