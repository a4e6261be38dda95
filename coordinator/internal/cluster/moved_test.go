package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/tier"

	"github.com/hashicorp/memberlist"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

// again returns a new Wire for a voter that has moved to another machine.
func (s *site) again(t *testing.T, name string) *Wire {
	t.Helper()
	for i, v := range s.voters {
		if v.Name == name {
			s.voters[i].Address = freeport.Address(t)
		}
	}
	return s.wire(t, name)
}

// Gossip goes to a coordinator's new address, even if the connection to its old address still
// accepts packets.
func TestGossipFollowsACoordinator(t *testing.T) {
	t.Parallel()
	s := newSite(t, "ada", "bob")
	ada := s.wire(t, "ada")
	var address atomic.Value
	to := newGossipTransport(ada, "ada",
		func(string) (string, bool) { return address.Load().(string), true })
	defer to.Shutdown()
	for _, bob := range []*Wire{s.wire(t, "bob"), s.again(t, "bob")} {
		address.Store(bob.Address.String())
		bob.Start()
		at := newGossipTransport(bob, "bob", func(string) (string, bool) { return "", false })
		defer at.Shutdown()
		if _, err := to.WriteToAddress([]byte("hello"), memberlist.Address{Name: "bob"}); err != nil {
			t.Fatal(err)
		}
		select {
		case p := <-at.PacketCh():
			if string(p.Buf) != "hello" {
				t.Errorf("got %q", p.Buf)
			}
		case <-time.After(tier.Timeout):
			t.Fatalf("nothing came to %s", bob.Address)
		}
	}
}

// A host name is resolved again for each new connection, so a coordinator with a host name can
// change its IP address.
func TestHostNameIsLookedUpAgain(t *testing.T) {
	t.Parallel()
	const name = "ada.example:7101"
	s := newSite(t, "ada", "bob")
	bob := s.wire(t, "bob")
	var leads atomic.Value
	dial := bob.DialTCP
	bob.DialTCP = func(ctx context.Context, address string) (net.Conn, error) {
		if address != name {
			t.Errorf("dialled %s", address)
		}
		return dial(ctx, leads.Load().(string))
	}
	conn, err := bob.DialPeer("ada", name)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, ada := range []*Wire{s.wire(t, "ada"), s.again(t, "ada")} {
		leads.Store(ada.Address.String())
		server := grpc.NewServer(grpc.Creds(ada.ServerCredentials()))
		healthpb.RegisterHealthServer(server, health.NewServer())
		ada.Start()
		go func() { _ = server.Serve(ada.ListenerFor(ProtoGRPC)) }()
		fixture.Eventually(t, "an answer", func() bool {
			// The first call may still fail on the old connection.
			_, err := healthpb.NewHealthClient(conn).Check(fixture.Context(t, tier.Timeout),
				&healthpb.HealthCheckRequest{}, grpc.WaitForReady(true))
			return err == nil
		})
		raw, err := bob.dialTLS(t.Context(), ProtoRaft, name, tier.Timeout)
		if err != nil {
			t.Fatal(err)
		}
		_ = raw.Close()
		server.Stop()
		ada.Kill()
	}
}
