package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/protocol"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// headerOf checks a task and returns the header for its payload. The task's cluster must be the one
// that certified the node.
func headerOf(t *choirv1.Task, id *identity.Identity) (fedavg.Header, error) {
	h := fedavg.Header{Cluster: t.Cluster, Job: t.Key.GetJob(), Round: t.Key.GetRound(),
		Attempt: t.Key.GetAttempt(), Node: id.Name}
	switch own := id.Trusted().Subject.CommonName; {
	case t.Cluster != own:
		return h, fmt.Errorf("task of round %d is from cluster %q, not %q: %w", h.Round, t.Cluster, own,
			seal.ErrForeign)
	case t.Job == nil || h.Job == "" || t.Job.Name != h.Job:
		return h, fmt.Errorf("task of round %d has no job name, or two different ones", h.Round)
	case len(t.Plan) != len(h.Plan):
		return h, fmt.Errorf("task of round %d: plan digest of %d bytes", h.Round, len(t.Plan))
	case len(t.Model) != 0 && len(t.Model) != len(h.Model):
		return h, fmt.Errorf("task of round %d: model id of %d bytes", h.Round, len(t.Model))
	}
	copy(h.Plan[:], t.Plan)
	copy(h.Model[:], t.Model)
	return h, nil
}

// recipients verifies the epoch keys in a task and returns those to seal an update to. A
// coordinator's certificate of this federation must have signed each key. It leaves out
// coordinators that are not in the roster.
func recipients(
	id *identity.Identity, cluster string, keys []*choirv1.EpochKey, deps Deps,
) ([]string, error) {
	var out []string
	for _, k := range keys {
		who, err := id.Coordinator(k.Chain, deps.Now())
		if errors.Is(err, identity.ErrNotListed) {
			deps.Log.Warn("update not sealed to a coordinator", "coordinator", k.Coordinator, "error", err)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("epoch key of %s: %w", k.Coordinator, err)
		}
		if who.Name != k.Coordinator {
			return nil, fmt.Errorf("epoch key of %s is certified for %s %s: %w", k.Coordinator, who.Role,
				who.Name, seal.ErrRole)
		}
		if !seal.VerifyEpochKey(who.Key, cluster, k.Coordinator, k.Epoch, k.Recipient, k.Signature) {
			return nil, fmt.Errorf("epoch key of %s: %w", k.Coordinator, seal.ErrSignature)
		}
		out = append(out, k.Recipient)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("the task has no usable epoch key")
	}
	return out, nil
}

// answer is a coordinator's signed answer about an update: a receipt or a refusal.
type answer struct {
	receipt *audit.Receipt
	refusal *audit.Refusal
}

// update returns the digest of the update.
func (a *answer) update() [32]byte {
	if a.receipt != nil {
		return a.receipt.Update
	}
	return a.refusal.Update
}

// verifyAnswer checks that a coordinator of this federation signed an outcome about this update. It
// returns nil for a pending outcome.
func verifyAnswer(
	id *identity.Identity, deps Deps, h fedavg.Header, update [32]byte, out *choirv1.Outcome,
) (*answer, error) {
	if r := out.GetReceipt(); r != nil {
		if err := verifySigned(id, deps, audit.DomainReceipt, r.Body, r.Signatures, r.Chain); err != nil {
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
		return &answer{receipt: &got}, nil
	}
	r := out.GetRefusal()
	if r == nil {
		return nil, nil
	}
	if err := verifySigned(id, deps, audit.DomainRefusal, r.Body, r.Signatures, r.Chain); err != nil {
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
	return &answer{refusal: &got}, nil
}

func verifySigned(
	id *identity.Identity, deps Deps, domain string, body []byte, sigs []*choirv1.Signature, chain [][]byte,
) error {
	who, err := id.Coordinator(chain, deps.Now())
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

// grace is how long after a round's end the node continues to ask for an answer. Without one, it
// keeps the payload and asks again later.
const grace = time.Minute

// deliver sends a payload until a coordinator returns a signed answer. It sends the same signed
// payload each time, to any coordinator. It gives up some time after the round must have ended.
func (n *Node) deliver(
	ctx context.Context, t *choirv1.Task, h fedavg.Header, payload []byte, to []string,
) (*answer, error) {
	return n.send(ctx, t, h, payload,
		&transport.Upload{To: to, Progress: n.progress.in(choirv1.Stage_STAGE_UPLOADING)})
}

// send is deliver for an upload that has its recipients and progress.
func (n *Node) send(
	ctx context.Context, t *choirv1.Task, h fedavg.Header, payload []byte, u *transport.Upload,
) (*answer, error) {
	u.Key, u.Resumes, u.Disk = t.Key, t.Protocol >= protocol.V3, n.partialsFor(t)
	if err := u.Seal(payload, n.id.Key); err != nil {
		return nil, err
	}
	u.Progress(0, uint64(u.Size()))
	var masks MaskedRound
	if t.Grouped {
		masks, _ = n.sessions.Find(t.Key)
	}
	if err := n.journal.sending(t, u.Update, u.Size(), n.deps.Now(), masks); err != nil {
		return nil, err
	}
	n.metrics.sending(u.Size())
	if t.Grouped {
		n.metrics.sendingMasked(masks)
	}
	if f := n.deps.Observe.Sending; f != nil {
		f(h.Job, h.Round, h.Attempt, payload)
	}
	ctx, cancel := context.WithTimeout(ctx,
		time.Duration(min(t.RemainingMs, maxRoundMs))*time.Millisecond+grace)
	defer cancel()
	return n.ask(ctx, h, u)
}

// maxRoundMs is a week: no round takes longer.
const maxRoundMs = 7 * 24 * 3600 * 1000

// settle asks for the outcome of a payload that was sent before a restart. It does not send the
// payload again: the next task shows whether the round still runs.
func (n *Node) settle(ctx context.Context, h fedavg.Header, payload []byte) (got *answer, err error) {
	digest := seal.UpdateDigest(payload)
	key := &choirv1.RoundKey{Job: h.Job, Round: h.Round, Attempt: h.Attempt}
	err = n.client.AskOutcome(ctx, key, digest, func(out *choirv1.Outcome) (err error) {
		got, err = verifyAnswer(n.id, n.deps, h, digest, out)
		return err
	})
	return got, err
}

// ask repeats an upload until it brings a verified answer.
func (n *Node) ask(ctx context.Context, h fedavg.Header, u *transport.Upload) (got *answer, err error) {
	err = n.client.Deliver(ctx, u, func(out *choirv1.Outcome) (err error) {
		got, err = verifyAnswer(n.id, n.deps, h, u.Update, out)
		if err == nil && got == nil {
			return errors.New("the outcome is still pending")
		}
		return err
	})
	return got, err
}
