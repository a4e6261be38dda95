// Package freeport finds free ports for tests whose servers must be configured with a port before
// they start, and so cannot let the kernel choose one.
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

// claims holds the UDP sockets that reserve port numbers for this process. Keeping a reference to
// each socket stops the garbage collector from closing it.
var claims sync.Map

// claim tries to reserve a port number for this process, and reports whether it succeeded. It
// reserves the number by binding that UDP port until the process exits. Test processes that run
// concurrently do the same, so no two of them choose the same number for a TCP port.
func claim(number int) bool {
	c, err := net.ListenPacket("udp", "127.0.0.1:"+strconv.Itoa(number))
	if err == nil {
		claims.Store(number, c)
	}
	return err == nil
}

// Port returns a free loopback port, and never returns the same port twice. The port is below the
// kernel's ephemeral range, so an outgoing connection cannot take it before the server listens.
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

// Address returns a loopback address with a port from Port.
func Address(t testing.TB) string {
	t.Helper()
	return "127.0.0.1:" + Port(t)
}
