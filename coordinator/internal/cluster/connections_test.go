package cluster

import (
	"net"
	"testing"

	"choir.example/privacy/seal"
)

func (w *Wire) isOpen(t *trackedConn) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.conns[t]
}

// A caller without a certificate keeps counting after its handshake, and never displaces a node.
func TestAnonymousCallersShareOneAllowance(t *testing.T) {
	t.Parallel()
	s := newSite(t, "ada")
	ada := s.wire(t, "ada")
	ada.maxAnonymous = 2
	ada.Start()
	var accepted []net.Conn
	for _, cred := range []*seal.Credential{s.nodeCredential(t), nil, nil, nil} {
		if _, err := s.call(t, "ada", ProtoGRPC, cred); err != nil {
			t.Fatal(err)
		}
		conn, err := ada.queues[ProtoGRPC].Accept()
		if err != nil {
			t.Fatal(err)
		}
		accepted = append(accepted, conn)
	}
	for i, conn := range accepted {
		if _, err := conn.Write([]byte{0}); (err != nil) != (i == 1) {
			t.Errorf("connection %d: %v; want only the oldest anonymous one closed", i, err)
		}
	}
}

func TestConnectionsAreLimitedByCaller(t *testing.T) {
	t.Parallel()
	ada := newSite(t, "ada").wire(t, "ada")
	open := func(who caller) *trackedConn {
		conn, _ := net.Pipe()
		tracked, err := ada.track(conn)
		if err != nil {
			t.Fatal(err)
		}
		ada.countFor(tracked, caller{})
		ada.countFor(tracked, who)
		return tracked
	}
	greedy, peer := caller{seal.RoleNode, "greedy"}, caller{seal.RoleCoordinator, "bob"}
	other, oldest, ofPeer := open(caller{seal.RoleNode, "other"}), open(greedy), open(peer)
	for range maxConnectionsPerCaller {
		if !ada.isOpen(oldest) {
			t.Fatal("a connection within the limit was closed")
		}
		open(greedy)
		open(peer)
	}
	if ada.isOpen(oldest) || !ada.isOpen(other) || !ada.isOpen(ofPeer) {
		t.Error("want only the greedy node's oldest connection closed")
	}
	_ = other.Close()
	if len(ada.callers) != 1 {
		t.Errorf("%d callers are remembered, want 1", len(ada.callers))
	}
}
