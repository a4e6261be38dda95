package node_test

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/protocol/device"
	"choir.example/internal/testutil/testseed"
	"choir.example/node"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

func TestDeviceReturnsAfterDaysAndAfterExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		defer time.Sleep(time.Minute) // let bytes in flight arrive
		network, log := federation.NewMemoryNetwork(), slog.New(slog.DiscardHandler)
		f, err := federation.Start(testseed.Context(t), federation.FederationConfig{Dir: t.TempDir(),
			Cluster: "test", Coordinators: 1, Network: network, Log: log, Deployed: true})
		must(err)
		defer f.Close()
		cfg := node.DefaultConfig()
		cfg.Device, cfg.Dir, cfg.Control, cfg.InProcess = true, t.TempDir(), false, true
		deps := node.Deps{Log: log, Dial: network.Dialer("phone"), Now: time.Now, Rand: rand.Reader}
		enrol := func() {
			time.Sleep(time.Minute)
			reply, err := f.Operator().CreateToken(t.Context(),
				&choirv1.CreateTokenRequest{Role: device.Role, LifetimeMs: 6e5})
			must(err)
			token, err := seal.ParseToken(reply.Token)
			must(err)
			must(node.Enrol(t.Context(), cfg, deps, token))
		}
		names := map[string]bool{}
		workAfter := func(days time.Duration) error {
			f.Kill("c1")
			time.Sleep(days * 24 * time.Hour)
			must(f.Restart("c1"))
			n, sent := open(t, cfg, deps), network.Sent("phone")
			ctx, stop := context.WithCancel(t.Context())
			served := make(chan error)
			go func() { served <- n.Serve(ctx) }()
			defer func() { stop(); must(errors.Join(<-served, n.Close())) }()
			staysSilent := func() {
				time.Sleep(2 * time.Minute)
				if network.Sent("phone") != sent {
					t.Error("the device used the network outside Work")
				}
			}
			staysSilent()
			began := time.Now()
			w, err := n.Work(ctx)
			t.Logf("after %d days: %+v in %v, %d bytes", days, w, time.Since(began),
				network.Sent("phone")-sent)
			if w.Done != (err == nil) || time.Since(began) > 6*time.Second {
				t.Errorf("after %d days: %+v, %v", days, w, err)
			}
			synctest.Wait()
			sent = network.Sent("phone")
			staysSilent()
			status, _ := n.Status()
			names[status.Name] = true
			return err
		}
		enrol()
		must(workAfter(20))
		if err := workAfter(130); !errors.Is(err, node.ErrNotEnrolled) {
			t.Fatalf("an expired device: %v", err)
		}
		enrol()
		must(workAfter(0))
		if len(names) != 1 {
			t.Errorf("the device changed its key: %v", names)
		}
	})
}
