package outbox

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/protocol/device"
	"choir.example/node/internal/identity"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// headerOf validates a task and returns the header for its payload. The task must come from the
// federation that certified the node.
func headerOf(t *choirv1.Task, id *identity.Identity) (fedavg.Header, error) {
	h := fedavg.Header{Cluster: t.Cluster, Job: t.Key.GetJob(), Round: t.Key.GetRound(),
		Attempt: t.Key.GetAttempt(), Node: id.Name}
	switch own := id.Trusted().Subject.CommonName; {
	case t.Cluster != own:
		return h, fmt.Errorf("task of round %d is from federation %q, not %q: %w",
			h.Round, t.Cluster, own,
			seal.ErrForeign)
	case t.Job == nil || h.Job == "" || t.Job.Name != h.Job:
		return h, fmt.Errorf("task of round %d has a missing or inconsistent job name", h.Round)
	case len(t.Plan) != len(h.Plan):
		return h, fmt.Errorf("task of round %d: the plan digest has an invalid length of %d bytes; "+
			"expected 32",
			h.Round, len(t.Plan))
	case len(t.Model) != 0 && len(t.Model) != len(h.Model):
		return h, fmt.Errorf("task of round %d: the model id has an invalid length of %d bytes; "+
			"expected 32",
			h.Round, len(t.Model))
	}
	copy(h.Plan[:], t.Plan)
	copy(h.Model[:], t.Model)
	if device.IsName(h.Node) {
		h.Salt = saltOf(h, id.Key)
	}
	return h, nil
}

// saltOf derives a device's salt for one attempt from its private key. A random salt would turn an
// update that is computed again into a second, conflicting one.
func saltOf(h fedavg.Header, privateKey []byte) [32]byte {
	mac := hmac.New(sha256.New, privateKey)
	fmt.Fprintf(mac, "choir/salt/v1 %q %q %d %d %x", h.Cluster, h.Job, h.Round, h.Attempt, h.Plan)
	return [32]byte(mac.Sum(nil))
}

// signedEpochKey holds everything on which the validity of an epoch key's signature depends.
type signedEpochKey struct {
	signer, cluster, coordinator string
	epoch                        uint64
	recipient, signature         string
}

func (k signedEpochKey) isValid() bool {
	return seal.VerifyEpochKey([]byte(k.signer), k.cluster, k.coordinator, k.epoch, k.recipient,
		[]byte(k.signature))
}

// Recipients verifies the epoch keys in a task and returns the recipients to which an update must
// be encrypted. Each key must be signed by a certified coordinator of this federation. Coordinators
// that are not in the roster are skipped.
func (o *Outbox) Recipients(
	cluster string, keys []*choirv1.EpochKey,
) ([]string, error) {
	var out []string
	for i, k := range keys {
		who, err := o.deps.ID.Coordinator(k.Chain, o.deps.Now())
		if errors.Is(err, identity.ErrNotListed) {
			o.deps.Log.Warn("skipping a coordinator when encrypting the update",
				"coordinator", k.Coordinator, "error", err)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("epoch key of %s: %w", k.Coordinator, err)
		}
		if who.Name != k.Coordinator {
			return nil, fmt.Errorf("epoch key of %s: the certificate was issued to %s %s instead: %w",
				k.Coordinator, who.Role,
				who.Name, seal.ErrRole)
		}
		signed := signedEpochKey{string(who.Key), cluster, k.Coordinator, k.Epoch, k.Recipient,
			string(k.Signature)}
		if !o.epochKeys[i%len(o.epochKeys)].Get(signed, signed.isValid) {
			return nil, fmt.Errorf("epoch key of %s: %w", k.Coordinator, seal.ErrSignature)
		}
		out = append(out, k.Recipient)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("the task has no usable epoch key")
	}
	return out, nil
}

// Ack is a coordinator's signed response to an update: either a receipt or a refusal.
type Ack struct {
	Receipt *audit.Receipt
	Refusal *audit.Refusal
}

// update returns the digest of the update to which the receipt or refusal refers.
func (a *Ack) update() [32]byte {
	if a.Receipt != nil {
		return a.Receipt.Update
	}
	return a.Refusal.Update
}

// verifyAck verifies and returns the receipt or refusal in a coordinator's response. The receipt or
// refusal must refer to the given update and be signed by a coordinator of this federation.
// verifyAck returns nil if the response contains neither, which means that the outcome is still
// pending.
func verifyAck(
	id *identity.Identity, now time.Time, h fedavg.Header, update [32]byte, out *choirv1.Outcome,
) (*Ack, error) {
	if r := out.GetReceipt(); r != nil {
		if err := verifySigned(id, now, audit.DomainReceipt, r.Body, r.Signatures, r.Chain); err != nil {
			return nil, fmt.Errorf("receipt: %w", err)
		}
		got, err := audit.DecodeReceipt(r.Body)
		if err != nil {
			return nil, err
		}
		want := audit.Receipt{Cluster: h.Cluster, Job: h.Job, Round: h.Round, Attempt: h.Attempt,
			Node:   h.Node,
			Update: update, Batch: got.Batch, Index: got.Index}
		if got != want {
			return nil, fmt.Errorf("receipt is for another update")
		}
		return &Ack{Receipt: &got}, nil
	}
	r := out.GetRefusal()
	if r == nil {
		return nil, nil
	}
	if err := verifySigned(id, now, audit.DomainRefusal, r.Body, r.Signatures, r.Chain); err != nil {
		return nil, fmt.Errorf("refusal: %w", err)
	}
	got, err := audit.DecodeRefusal(r.Body)
	if err != nil {
		return nil, err
	}
	want := audit.Refusal{Cluster: h.Cluster, Job: h.Job, Round: h.Round, Attempt: h.Attempt,
		Node:   h.Node,
		Update: update, Index: got.Index, Reason: got.Reason}
	if got != want {
		return nil, fmt.Errorf("refusal is for another update")
	}
	return &Ack{Refusal: &got}, nil
}

func verifySigned(
	id *identity.Identity, now time.Time, domain string, body []byte, sigs []*choirv1.Signature,
	chain [][]byte,
) error {
	who, err := id.Coordinator(chain, now)
	if err != nil {
		return fmt.Errorf("signed by %s %s: %w", who.Role, who.Name, err)
	}
	for _, s := range sigs {
		if s.Signer == who.Name && seal.Verify(who.Key, domain, body, s.Signature) {
			return nil
		}
	}
	return seal.ErrSignature
}

// VerifyTask validates a task and returns the header for its payload and the recipients to which
// the payload must be encrypted.
func (o *Outbox) VerifyTask(t *choirv1.Task) (h fedavg.Header, to []string, err error) {
	if h, err = headerOf(t, o.deps.ID); err == nil {
		to, err = o.Recipients(t.Cluster, t.Keys)
	}
	return h, to, err
}
