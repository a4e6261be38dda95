package outbox

import (
	"crypto/tls"
	"errors"
	"slices"
	"testing"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// The header of a payload comes from the node's certificate and a task that matches it.
func TestHeaderOfATask(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	id := p.Identity("node-01", "c1")
	cred := p.Certify("coordinator", "c1")
	good := func() *choirv1.Task { return p.StatisticsTask(cred, "c1") }
	for name, c := range map[string]struct {
		change func(*choirv1.Task)
		say    string
	}{
		"another cluster": {func(t *choirv1.Task) { t.Cluster = "other" },
			`from federation "other", not "test"`},
		"no cluster": {func(t *choirv1.Task) { t.Cluster = "" }, `from federation "", not "test"`},
		"no key":     {func(t *choirv1.Task) { t.Key = nil }, "has a missing or inconsistent job name"},
		"no job":     {func(t *choirv1.Task) { t.Job = nil }, "has a missing or inconsistent job name"},
		"two jobs": {func(t *choirv1.Task) { t.Job.Name = "jab" },
			"has a missing or inconsistent job name"},
		"no plan": {func(t *choirv1.Task) { t.Plan = nil },
			"plan digest has an invalid length of 0 bytes"},
		"long plan": {func(t *choirv1.Task) { t.Plan = make([]byte, 33) },
			"plan digest has an invalid length of 33 bytes"},
		"short model": {func(t *choirv1.Task) { t.Model = make([]byte, 3) },
			"model id has an invalid length of 3 bytes"},
	} {
		task := good()
		c.change(task)
		_, err := headerOf(task, id)
		nodetest.WantError(t, err, c.say)
		if t.Failed() {
			t.Log(name)
		}
	}
	task := good()
	task.Plan[0], task.Model = 1, append([]byte{2}, make([]byte, 31)...)
	h, err := headerOf(task, id)
	want := fedtest.Header("node-01")
	want.Plan[0], want.Model[0] = 1, 2
	if err != nil || h != want {
		t.Errorf("%+v, %v", h, err)
	}
}

// An outcome is accepted only if it is about this update and signed by a coordinator of the
// federation.
func TestOnlySignedAnswersCount(t *testing.T) {
	t.Parallel()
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
		"signed by an operator": {fedtest.SignedReceipt(operator, "c1", receipt),
			"signed by operator c1"},
		"in another's name": {fedtest.SignedReceipt(good, "c2", receipt), "receipt: "},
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
			o.GetRefusal().Signatures = fedtest.Signature(good, "c1", audit.DomainReceipt,
				o.GetRefusal().Body)
			return o
		}(), "refusal: "},
		"no receipt at all": {func() *choirv1.Outcome {
			b := []byte("gibberish")
			return &choirv1.Outcome{Body: &choirv1.Outcome_Receipt{Receipt: &choirv1.Receipt{Body: b,
				Signatures: fedtest.Signature(good, "c1", audit.DomainReceipt, b), Chain: good.Chain}}}
		}(), "decode receipt"},
	} {
		got, err := verifyAck(id, time.Now(), h, update, c.out)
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
		if got, err := verifyAck(id, time.Now(), h, update, out); got != nil || err != nil {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	if got, err := verifyAck(id, time.Now(), h, update,
		fedtest.SignedReceipt(good, "c1", receipt)); err != nil || *got.Receipt != receipt {
		t.Errorf("good receipt: %v, %v", got, err)
	}
	if got, err := verifyAck(id, time.Now(), h, update,
		fedtest.SignedRefusal(good, "c1", refusal)); err != nil || *got.Refusal != refusal {
		t.Errorf("good refusal: %v, %v", got, err)
	}
	late := time.Now().Add(31 * 24 * time.Hour)
	_, err := verifyAck(id, late, h, update, fedtest.SignedReceipt(good, "c1", receipt))
	if !errors.Is(err, seal.ErrExpired) {
		t.Errorf("a certificate that has expired: %v", err)
	}
}

// Updates are sealed only to keys that this federation's coordinators signed for this federation
// and epoch.
func TestRecipientsAreVerified(t *testing.T) {
	t.Parallel()
	p, foreign := newTestFederation(t, "test"), newTestFederation(t, "test")
	o := p.outbox(t.TempDir(), "c1")
	cred, stranger, other := p.Certify(seal.RoleCoordinator, "c1"),
		foreign.Certify(seal.RoleCoordinator, "c1"), p.Certify(seal.RoleNode, "c1")
	for name, c := range map[string]struct {
		key *choirv1.EpochKey
		say string
	}{
		"another root": {fedtest.EpochKey(t, stranger, "test", "c1", nil), "epoch key of c1"},
		"a node":       {fedtest.EpochKey(t, other, "test", "c1", nil), "issued to node c1"},
		"another coordinator": {fedtest.EpochKey(t, cred, "test", "c2", nil),
			"issued to coordinator c1"},
		"another cluster": {fedtest.EpochKey(t, cred, "tost", "c1", nil), "epoch key of c1"},
		"another epoch": {fedtest.EpochKey(t, cred, "test", "c1",
			func(k *choirv1.EpochKey) { k.Epoch++ }),
			"epoch key of c1"},
		"another recipient": {fedtest.EpochKey(t, cred, "test", "c1",
			func(k *choirv1.EpochKey) { k.Recipient += "x" }), "epoch key of c1"},
		"no signature": {fedtest.EpochKey(t, cred, "test", "c1",
			func(k *choirv1.EpochKey) { k.Signature = nil }), "epoch key of c1"},
		"no certificate": {fedtest.EpochKey(t, cred, "test", "c1",
			func(k *choirv1.EpochKey) { k.Chain = nil }), "epoch key of c1"},
	} {
		good := fedtest.EpochKey(t, cred, "test", "c1", nil)
		to, err := o.Recipients("test", []*choirv1.EpochKey{good, c.key})
		nodetest.WantError(t, err, c.say)
		if err == nil || to != nil {
			t.Errorf("%s: %v", name, to)
		}
	}
	for _, alter := range []func(*choirv1.EpochKey){
		func(k *choirv1.EpochKey) { k.Epoch++ },
		func(k *choirv1.EpochKey) { k.Recipient += "x" },
		func(k *choirv1.EpochKey) { k.Signature[0] ^= 1 },
	} {
		cached := []*choirv1.EpochKey{fedtest.EpochKey(t, cred, "test", "c1", nil)}
		if _, err := o.Recipients("test", cached); err != nil {
			t.Fatal(err)
		}
		alter(cached[0])
		_, err := o.Recipients("test", cached)
		nodetest.WantError(t, err, "epoch key of c1")
	}
	_, err := o.Recipients("test", nil)
	nodetest.WantError(t, err, "has no usable epoch key")
}

// A coordinator outside the roster is rejected in handshakes, as a recipient of updates and as a
// signer of receipts, even with a valid certificate.
func TestRemovedCoordinatorIsRefused(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	stays, removed := p.Coordinator("c1", fedtest.NewPublisher().Service()),
		p.Coordinator("c2", fedtest.NewPublisher().Service())
	o := p.outbox(t.TempDir(), "c1", "c2")
	handshake := func(address string) error {
		conn, err := p.Dial(t.Context(), address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return tls.Client(conn, o.deps.Client.TLS(nil)).HandshakeContext(t.Context())
	}
	if err := handshake("c2"); err != nil {
		t.Fatalf("before the roster: %v", err)
	}
	fedtest.Must(o.deps.ID.Roster.Update(
		fedtest.RosterOf(3, map[string]*seal.Credential{"c1": stays}, "c1"),
		o.deps.ID, time.Now()))
	if err := handshake("c1"); err != nil {
		t.Errorf("the one that stays: %v", err)
	}
	if err := handshake("c2"); !errors.Is(err, identity.ErrNotListed) {
		t.Errorf("the removed one: %v", err)
	}
	keys := []*choirv1.EpochKey{fedtest.EpochKey(t, stays, "test", "c1", nil),
		fedtest.EpochKey(t, removed, "test", "c2", nil)}
	to, err := o.Recipients("test", keys)
	if err != nil || !slices.Equal(to, []string{keys[0].Recipient}) {
		t.Errorf("sealed to %v, %v", to, err)
	}
	_, err = o.Recipients("test", keys[1:])
	nodetest.WantError(t, err, "no usable epoch key")
	h := fedtest.Header("node-01")
	_, err = verifyAck(o.deps.ID, time.Now(), h, [32]byte{1},
		fedtest.SignedReceipt(removed, "c2", fedtest.ReceiptFor(h, [32]byte{1})))
	if !errors.Is(err, identity.ErrNotListed) {
		t.Errorf("its receipt: %v", err)
	}
}
