package outbox

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// However the first coordinator fails, the node sends the same update to the next one within a
// bounded time.
func TestDeliveryMovesOn(t *testing.T) {
	t.Parallel()
	hold := func(stream choirv1.Nodes_UploadServer) error { <-stream.Context().Done(); return nil }
	for name, c := range map[string]struct {
		upload func(choirv1.Nodes_UploadServer) error
		within time.Duration
	}{
		"it does not acknowledge": {hold, transport.AckTimeout},
		"it does not decide": {func(stream choirv1.Nodes_UploadServer) error {
			if _, _, err := fedtest.Drain(stream); err != nil {
				return err
			}
			return hold(stream)
		}, transport.WaitTimeout},
		"it acknowledges the same again and again": {func(stream choirv1.Nodes_UploadServer) error {
			for stream.Context().Err() == nil {
				if err := stream.Send(fedtest.Acknowledge(1)); err != nil {
					return err
				}
				_ = pause.For(stream.Context(), time.Second)
			}
			return nil
		}, transport.AckTimeout},
		"it acknowledges more than there is": {func(stream choirv1.Nodes_UploadServer) error {
			if err := stream.Send(fedtest.Acknowledge(1 << 40)); err != nil {
				return err
			}
			return hold(stream)
		}, 0},
		"it fails": {func(choirv1.Nodes_UploadServer) error {
			return status.Error(codes.Unavailable,
				"stopping")
		}, 0},
		"it says ok": {func(choirv1.Nodes_UploadServer) error { return nil }, 0},
		"it leaves it pending": {func(stream choirv1.Nodes_UploadServer) error {
			return stream.Send(fedtest.OutcomeReply(fedtest.PendingOutcome))
		}, 0},
		"it sends a forged receipt": {func(stream choirv1.Nodes_UploadServer) error {
			h, _, err := fedtest.Drain(stream)
			if err != nil {
				return err
			}
			forger := newTestFederation(t, "test").Certify(seal.RoleCoordinator, "c1")
			return stream.Send(fedtest.OutcomeReply(fedtest.SignedReceipt(forger, "c1",
				fedtest.ReceiptFor(fedtest.Header("node-01"), [32]byte(h.Update)))))
		}, 0},
		"its answer is huge": {func(stream choirv1.Nodes_UploadServer) error {
			return stream.Send(fedtest.OutcomeReply(&choirv1.Outcome{Body: &choirv1.Outcome_Receipt{Receipt: &choirv1.Receipt{Body: make([]byte, 5<<20)}}}))
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newTestFederation(t, "test")
				p.Coordinator("c1", &fedtest.Service{OnUpload: c.upload})
				got := make(chan [32]byte, 1)
				p.CountingCoordinator("c2", got)
				o, d := p.delivery("c1", "c2")
				start := time.Now()
				a, err := o.Send(t.Context(), d)
				if err != nil || a.Receipt == nil {
					t.Fatalf("%v, %v", a, err)
				}
				if took := time.Since(start); took < c.within || took > c.within+time.Second {
					t.Errorf("it took %v, want about %v", took, c.within)
				}
				if digest := <-got; digest != seal.UpdateDigest(d.Payload) || a.Receipt.Update != digest {
					t.Error("another update arrived")
				}
			})
		})
	}
}

// A server that is not a coordinator of the federation never receives a byte of an update.
func TestOnlyCoordinatorsAreSentTo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, foreign, elsewhere := newTestFederation(t, "test"), newTestFederation(t, "test"),
			newTestFederation(t, "other")
		seen := &fedtest.Service{OnUpload: func(choirv1.Nodes_UploadServer) error {
			t.Error("an update was sent to a stranger")
			return nil
		}}
		p.Serve("another root", foreign.Certify(seal.RoleCoordinator, "c1"), foreign.Root, seen)
		p.Serve("another cluster", elsewhere.Certify(seal.RoleCoordinator, "c1"), elsewhere.Root, seen)
		p.Serve("a node", p.Certify(seal.RoleNode, "node-02"), p.Root, seen)
		p.Serve("an operator", p.Certify(seal.RoleOperator, "op"), p.Root, seen)
		got := make(chan [32]byte, 1)
		p.CountingCoordinator("c1", got)
		o, d := p.delivery("another root", "another cluster", "a node", "an operator",
			"nobody", "c1")
		if a, err := o.Send(t.Context(), d); err != nil || a.Receipt == nil {
			t.Fatalf("%v, %v", a, err)
		}
		for _, text := range []string{"the server is node node-02", "the server is operator op",
			"nobody listens"} {
			if p.Log.Count(text) == 0 {
				t.Errorf("the log does not say %q:\n%s", text, p.Log)
			}
		}
	})
}

// Without a response, the node gives up some time after the round's deadline, but not before.
func TestDeliveryEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		p.Coordinator("c1", &fedtest.Service{OnUpload: func(choirv1.Nodes_UploadServer) error {
			return status.Error(codes.NotFound, "round 3 of job \"job\" is not known")
		}})
		o, d := p.delivery("c1")
		start := time.Now()
		a, err := o.Send(t.Context(), d)
		nodetest.WantError(t, err, "is not known")
		if a != nil {
			t.Errorf("answered by %v", a)
		}
		if took := time.Since(start); took < time.Minute+ackGracePeriod ||
			took > time.Minute+ackGracePeriod+2*transport.MaxInitialBackoff {
			t.Errorf("it took %v", took)
		}
		if n := p.Log.Count("level=WARN", "all coordinators failed", "is not known"); n != 1 {
			t.Errorf("%d warnings, want one", n)
		}
	})
}

// If a coordinator rejects an update without a signature, the node retries at long intervals until
// it gets a signed refusal. The reason is logged.
func TestUpdateTurnedAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		tries := 0
		s := &fedtest.Service{}
		cred := p.Coordinator("c1", s)
		s.OnUpload = func(stream choirv1.Nodes_UploadServer) error {
			h, _, err := fedtest.Drain(stream)
			if err != nil {
				return err
			}
			if tries++; tries < 4 {
				return status.Error(codes.InvalidArgument, "norm exceeds the clip norm")
			}
			return stream.Send(fedtest.OutcomeReply(fedtest.SignedRefusal(cred, "c1",
				fedtest.RefusalFor(fedtest.Header("node-01"), [32]byte(h.Update)))))
		}
		o, d := p.delivery("c1")
		start := time.Now()
		a, err := o.Send(t.Context(), d)
		if err != nil || a.Refusal == nil || a.Refusal.Reason != "too late" {
			t.Fatalf("%v, %v", a, err)
		}
		if took := time.Since(start); took < 3*transport.MaxInitialBackoff {
			t.Errorf("four tries in %v", took)
		}
		if p.Log.Count("level=WARN", "update rejected without a signed refusal",
			"norm exceeds the clip norm") != 3 {
			t.Errorf("log: %s", p.Log)
		}
	})
}
