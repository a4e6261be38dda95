package cluster

import (
	"context"
	"testing"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/testutil/tier"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

// behind routes a Wire's connections through a Blackhole and returns the Blackhole.
func behind(w *Wire) *fixture.Blackhole {
	h := &fixture.Blackhole{Dial: w.DialTCP}
	h.Heal()
	w.DialTCP = h.Open
	return h
}

// An unresponsive connection is closed, and the next call to that coordinator opens a new one.
func TestDeadConnectionToAPeerIsLeft(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := newSite(t, "ada", "bob")
	ada, bob := s.wire(t, "ada"), s.wire(t, "bob")
	server := grpc.NewServer(grpc.Creds(ada.ServerCredentials()))
	healthpb.RegisterHealthServer(server, health.NewServer())
	ada.Start()
	go func() { _ = server.Serve(ada.ListenerFor(ProtoGRPC)) }()
	t.Cleanup(server.Stop)
	hole := behind(bob)
	conn, err := bob.DialPeer("ada", s.address("ada"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ask := func(patience time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		_, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{},
			grpc.WaitForReady(true))
		return err
	}
	if err := ask(tier.Timeout); err != nil {
		t.Fatal(err)
	}
	hole.Drop()
	hole.Heal()
	if err := ask(maxIdleOnTimeout + 200*time.Millisecond); err == nil {
		t.Fatal("answered over a dead connection")
	}
	// One call may still start on the dead connection.
	fixture.Eventually(t, "the next calls are answered",
		func() bool { return ask(5*time.Second) == nil })
}
