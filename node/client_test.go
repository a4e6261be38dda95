package node

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/pause"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// An answer counts only if a coordinator of the federation signed it, about this update.
func TestOnlySignedAnswersCount(t *testing.T) {
	p, foreign := newTestFederation(t, "test"), newTestFederation(t, "test")
	id := p.Identity("node-01", "c1")
	good, stranger := p.Certify(seal.RoleCoordinator, "c1"),
		foreign.Certify(seal.RoleCoordinator, "c1")
	other, operator := p.Certify(seal.RoleNode, "c1"), p.Certify(seal.RoleOperator, "c1")
	h, update := fedtest.Header("node-01"), [32]byte{1, 2, 3}
	receipt, refusal := fedtest.ReceiptFor(h, update), fedtest.RefusalFor(h, update)
	changed := func(f func(*audit.Receipt)) *choirv1.Outcome {
		r := receipt
		f(&r)
		return fedtest.SignedReceipt(good, "c1", r)
	}
	refused := func(f func(*audit.Refusal)) *choirv1.Outcome {
		r := refusal
		f(&r)
		return fedtest.SignedRefusal(good, "c1", r)
	}
	forged := func(f func(*choirv1.Receipt)) *choirv1.Outcome {
		out := fedtest.SignedReceipt(good, "c1", receipt)
		f(out.GetReceipt())
		return out
	}
	for name, c := range map[string]struct {
		out *choirv1.Outcome
		say string
	}{
		"signature changed": {forged(func(r *choirv1.Receipt) { r.Signatures[0].Signature[5] ^= 1 }),
			"receipt: "},
		"no signature": {forged(func(r *choirv1.Receipt) { r.Signatures = nil }),
			"receipt: "},
		"no certificate":         {forged(func(r *choirv1.Receipt) { r.Chain = nil }), "receipt: "},
		"certificate of another": {forged(func(r *choirv1.Receipt) { r.Chain = p.Certify(seal.RoleCoordinator, "c1").Chain }), "receipt: "},
		"body changed": {forged(func(r *choirv1.Receipt) { r.Body[len(r.Body)-1] ^= 1 }),
			"receipt: "},
		"of another federation": {fedtest.SignedReceipt(stranger, "c1", receipt), "receipt: "},
		"signed by a node":      {fedtest.SignedReceipt(other, "c1", receipt), "signed by node c1"},
		"signed by an operator": {fedtest.SignedReceipt(operator, "c1", receipt), "signed by operator c1"},
		"in another's name":     {fedtest.SignedReceipt(good, "c2", receipt), "receipt: "},
		"for another update": {changed(func(r *audit.Receipt) { r.Update[0]++ }),
			"receipt is for another update"},
		"for another node": {changed(func(r *audit.Receipt) { r.Node = "node-02" }),
			"receipt is for another update"},
		"for another round": {changed(func(r *audit.Receipt) { r.Round++ }),
			"receipt is for another update"},
		"for another attempt": {changed(func(r *audit.Receipt) { r.Attempt++ }),
			"receipt is for another update"},
		"for another job": {changed(func(r *audit.Receipt) { r.Job = "jab" }),
			"receipt is for another update"},
		"for another cluster": {changed(func(r *audit.Receipt) { r.Cluster = "tost" }),
			"receipt is for another update"},
		"refusal of another update": {refused(func(r *audit.Refusal) { r.Update[31]++ }),
			"refusal is for another update"},
		"refusal of another attempt": {refused(func(r *audit.Refusal) { r.Attempt = 0 }),
			"refusal is for another update"},
		"refusal by another root":  {fedtest.SignedRefusal(stranger, "c1", refusal), "refusal: "},
		"refusal signed by a node": {fedtest.SignedRefusal(other, "c1", refusal), "signed by node c1"},
		"refusal signed as a receipt": {func() *choirv1.Outcome {
			o := fedtest.SignedRefusal(good, "c1", refusal)
			o.GetRefusal().Signatures = fedtest.Signature(good, "c1", audit.DomainReceipt, o.GetRefusal().Body)
			return o
		}(), "refusal: "},
		"no receipt at all": {func() *choirv1.Outcome {
			b := []byte("gibberish")
			return &choirv1.Outcome{Body: &choirv1.Outcome_Receipt{Receipt: &choirv1.Receipt{Body: b,
				Signatures: fedtest.Signature(good, "c1", audit.DomainReceipt, b), Chain: good.Chain}}}
		}(), "decode receipt"},
	} {
		got, err := verifyAnswer(id, p.deps(), h, update, c.out)
		if got != nil {
			t.Errorf("%s: counted as %v", name, got)
		}
		nodetest.WantError(t, err, c.say)
		if err == nil {
			t.Log(name)
		}
	}
	for name, out := range map[string]*choirv1.Outcome{"pending": fedtest.PendingOutcome, "empty": {},
		"none": nil} {
		if got, err := verifyAnswer(id, p.deps(), h, update, out); got != nil || err != nil {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	if got, err := verifyAnswer(id, p.deps(), h, update,
		fedtest.SignedReceipt(good, "c1", receipt)); err != nil || *got.receipt != receipt {
		t.Errorf("good receipt: %v, %v", got, err)
	}
	if got, err := verifyAnswer(id, p.deps(), h, update,
		fedtest.SignedRefusal(good, "c1", refusal)); err != nil || *got.refusal != refusal {
		t.Errorf("good refusal: %v, %v", got, err)
	}
	late := p.deps()
	late.Now = func() time.Time { return time.Now().Add(31 * 24 * time.Hour) }
	_, err := verifyAnswer(id, late, h, update, fedtest.SignedReceipt(good, "c1", receipt))
	if !errors.Is(err, seal.ErrExpired) {
		t.Errorf("a certificate that has expired: %v", err)
	}
}

// Updates are sealed only to keys that coordinators of this federation signed for this cluster and
// epoch.
func TestRecipientsAreVerified(t *testing.T) {
	p, foreign := newTestFederation(t, "test"), newTestFederation(t, "test")
	id := p.Identity("node-01", "c1")
	cred, stranger, other := p.Certify(seal.RoleCoordinator, "c1"),
		foreign.Certify(seal.RoleCoordinator, "c1"), p.Certify(seal.RoleNode, "c1")
	for name, c := range map[string]struct {
		key *choirv1.EpochKey
		say string
	}{
		"another root":        {fedtest.EpochKey(t, stranger, "test", "c1", nil), "epoch key of c1"},
		"a node":              {fedtest.EpochKey(t, other, "test", "c1", nil), "certified for node c1"},
		"another coordinator": {fedtest.EpochKey(t, cred, "test", "c2", nil), "certified for coordinator c1"},
		"another cluster":     {fedtest.EpochKey(t, cred, "tost", "c1", nil), "epoch key of c1"},
		"another epoch": {fedtest.EpochKey(t, cred, "test", "c1", func(k *choirv1.EpochKey) { k.Epoch++ }),
			"epoch key of c1"},
		"another recipient": {fedtest.EpochKey(t, cred, "test", "c1",
			func(k *choirv1.EpochKey) { k.Recipient += "x" }), "epoch key of c1"},
		"no signature": {fedtest.EpochKey(t, cred, "test", "c1",
			func(k *choirv1.EpochKey) { k.Signature = nil }), "epoch key of c1"},
		"no certificate": {fedtest.EpochKey(t, cred, "test", "c1",
			func(k *choirv1.EpochKey) { k.Chain = nil }), "epoch key of c1"},
	} {
		good := fedtest.EpochKey(t, cred, "test", "c1", nil)
		to, err := recipients(id, "test", []*choirv1.EpochKey{good, c.key}, p.deps())
		nodetest.WantError(t, err, c.say)
		if err == nil || to != nil {
			t.Errorf("%s: %v", name, to)
		}
	}
	_, err := recipients(id, "test", nil, p.deps())
	nodetest.WantError(t, err, "has no usable epoch key")
}

// delivery returns a node that is about to deliver a payload.
func (p *testFederation) delivery(
	addresses ...string,
) (*Node, *choirv1.Task, fedavg.Header, []byte, []string) {
	p.T.Helper()
	key, err := seal.NewEpochKey(1)
	if err != nil {
		p.T.Fatal(err)
	}
	n := p.node(p.T.TempDir(), nil, addresses...)
	h := fedtest.Header(n.id.Name)
	payload := (&fedavg.Payload{Header: h,
		Update: fedavg.Update{Weight: 1, Scalars: make([]int64, 100_000)}}).Encode()
	t := &choirv1.Task{Key: &choirv1.RoundKey{Job: h.Job, Round: h.Round, Attempt: h.Attempt},
		RemainingMs: 60_000}
	return n, t, h, payload, []string{key.Recipient()}
}

// Whatever the first coordinator does wrong, the node sends the same update to the next one in
// limited time.
func TestDeliveryMovesOn(t *testing.T) {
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
			return stream.Send(fedtest.AnswerWith(fedtest.PendingOutcome))
		}, 0},
		"it sends a forged receipt": {func(stream choirv1.Nodes_UploadServer) error {
			h, _, err := fedtest.Drain(stream)
			if err != nil {
				return err
			}
			forger := newTestFederation(t, "test").Certify(seal.RoleCoordinator, "c1")
			return stream.Send(fedtest.AnswerWith(fedtest.SignedReceipt(forger, "c1",
				fedtest.ReceiptFor(fedtest.Header("node-01"), [32]byte(h.Update)))))
		}, 0},
		"its answer is huge": {func(stream choirv1.Nodes_UploadServer) error {
			return stream.Send(fedtest.AnswerWith(&choirv1.Outcome{Body: &choirv1.Outcome_Receipt{Receipt: &choirv1.Receipt{Body: make([]byte, 5<<20)}}}))
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newTestFederation(t, "test")
				p.Coordinator("c1", &fedtest.Service{OnUpload: c.upload})
				got := make(chan [32]byte, 1)
				p.CountingCoordinator("c2", got)
				n, task, h, payload, to := p.delivery("c1", "c2")
				start := time.Now()
				a, err := n.deliver(t.Context(), task, h, payload, to)
				if err != nil || a.receipt == nil {
					t.Fatalf("%v, %v", a, err)
				}
				if took := time.Since(start); took < c.within || took > c.within+time.Second {
					t.Errorf("it took %v, want about %v", took, c.within)
				}
				if digest := <-got; digest != seal.UpdateDigest(payload) || a.receipt.Update != digest {
					t.Error("another update arrived")
				}
			})
		})
	}
}

// A server that is not a coordinator of the federation never receives a byte of an update.
func TestOnlyCoordinatorsAreSentTo(t *testing.T) {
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
		n, task, h, payload, to := p.delivery("another root", "another cluster", "a node", "an operator",
			"nobody", "c1")
		if a, err := n.deliver(t.Context(), task, h, payload, to); err != nil || a.receipt == nil {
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

// Without an answer, the node gives up some time after the round's end, but not before.
func TestDeliveryEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		p.Coordinator("c1", &fedtest.Service{OnUpload: func(choirv1.Nodes_UploadServer) error {
			return status.Error(codes.NotFound, "round 3 of job \"job\" is not known")
		}})
		n, task, h, payload, to := p.delivery("c1")
		start := time.Now()
		a, err := n.deliver(t.Context(), task, h, payload, to)
		nodetest.WantError(t, err, "is not known")
		if a != nil {
			t.Errorf("answered by %v", a)
		}
		if took := time.Since(start); took < time.Minute+grace || took > time.Minute+grace+2*transport.LastBackoff {
			t.Errorf("it took %v", took)
		}
		if n := p.Log.Count("level=WARN", "all coordinators failed", "is not known"); n != 1 {
			t.Errorf("%d warnings, want one", n)
		}
	})
}

// If a coordinator refuses an update without a signature, the node tries again at long intervals
// until it gets a signed refusal. The log has the reason.
func TestUpdateTurnedAway(t *testing.T) {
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
			return stream.Send(fedtest.AnswerWith(fedtest.SignedRefusal(cred, "c1",
				fedtest.RefusalFor(fedtest.Header("node-01"), [32]byte(h.Update)))))
		}
		n, task, h, payload, to := p.delivery("c1")
		start := time.Now()
		a, err := n.deliver(t.Context(), task, h, payload, to)
		if err != nil || a.refusal == nil || a.refusal.Reason != "too late" {
			t.Fatalf("%v, %v", a, err)
		}
		if took := time.Since(start); took < 3*transport.LastBackoff {
			t.Errorf("four tries in %v", took)
		}
		if p.Log.Count("level=WARN", "update refused without a signature",
			"norm exceeds the clip norm") != 3 {
			t.Errorf("log: %s", p.Log)
		}
	})
}
