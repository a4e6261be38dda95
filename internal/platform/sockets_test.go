package platform_test

import (
	"net"
	"testing"

	"choir.example/internal/platform/sockets"
)

func TestErrorsOfThisSystem(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := net.Listen("tcp", l.Addr().String()); !sockets.IsInUse(err) || sockets.IsRefused(err) {
		t.Errorf("listen twice: %v", err)
	}
	caller, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer caller.Close()
	// The caller's local port is still reserved by this test, and nothing listens on it.
	if _, err := net.Dial("tcp", caller.LocalAddr().String()); !sockets.IsRefused(err) || sockets.IsInUse(err) {
		t.Errorf("dial a port without a listener: %v", err)
	}
}
