package rounds

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/encoding"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// refusedUpdate is the error of a refused update: the reason that is recorded and the text for the
// node.
type refusedUpdate struct {
	reason        string // one of the audit package's incident reasons
	err           error
	first, second []byte // digests of two updates that conflict
}

func (e *refusedUpdate) Error() string { return e.err.Error() }
func (e *refusedUpdate) Unwrap() error { return e.err }

func refuse(reason, format string, args ...any) error {
	return &refusedUpdate{reason: reason, err: fmt.Errorf(format, args...)}
}

// payloadReader reads a payload as encoding.Adder's Scan does.
type payloadReader func(r io.Reader, size int64) (*fedavg.Payload, error)

// openedUpdate is an update that its node has signed.
type openedUpdate struct {
	payload *fedavg.Payload
	signed  *seal.SignedUpdate
	misfit  error // why it must not enter a sum
}

// openEnvelope decrypts an envelope, has read read its payload meanwhile, and verifies both
// signatures of the node that it names.
func (rs *Rounds) openEnvelope(
	s *state.State, envelope io.Reader, size int64, read payloadReader,
) (u openedUpdate, err error) {
	in, err := seal.OpenUpdate(envelope, size, rs.epochs.All()...)
	if err == nil {
		u.payload, u.misfit = read(in, in.Size)
		u.signed, err = in.Finish()
	}
	if err != nil {
		return u, refuse(audit.ReasonDecrypt, "open envelope: %w", err)
	}
	p := u.payload
	if p == nil {
		return u, refuse(audit.ReasonEncoding, "%w", u.misfit)
	}
	node, ok := s.Nodes[p.Node]
	if !ok {
		return u, refuse(audit.ReasonSignature, "the update names node %q, which is not enrolled",
			p.Node)
	}
	if err := u.signed.Verify(ed25519.PublicKey(node.Key)); err != nil {
		return u, refuse(audit.ReasonSignature, "verify update of node %s: %w", p.Node, err)
	}
	return u, nil
}

// verify checks a received envelope, to its last byte, against the round that it answers. It adds
// nothing to any sum.
func (rs *Rounds) verify(
	s *state.State, j *state.Job, r *state.Round, adder encoding.Adder, node string,
	h *choirv1.UploadHeader, envelope *spooled,
) (*VerifiedUpdate, error) {
	u := &VerifiedUpdate{Node: node, envelope: envelope, budget: &rs.plainBudget,
		Dropped: make(chan struct{})}
	var opened openedUpdate
	err := envelope.read(func(in io.Reader) (err error) {
		opened, err = rs.openEnvelope(s, in, envelope.size(), u.keeping(adder.Scan))
		return err
	})
	if err == nil {
		err = opened.answers(s, j, r, node, h)
	}
	if err != nil {
		u.forgetPlain()
		return nil, err
	}
	u.Weight, u.Digest = opened.payload.Weight, opened.signed.Digest
	u.SealedTo = opened.signed.SealedTo
	return u, nil
}

// answers refuses an update that is not the node's answer to the round.
func (u openedUpdate) answers(
	s *state.State, j *state.Job, r *state.Round, node string, h *choirv1.UploadHeader,
) error {
	switch p := u.payload; {
	case p.Node != node:
		return refuse(audit.ReasonSignature, "node %s sent an update of node %s", node, p.Node)
	case !bytes.Equal(u.signed.Digest[:], h.Update):
		return refuse(audit.ReasonEncoding, "the update's digest is not the announced one")
	case p.Cluster != s.Cluster:
		return refuse(audit.ReasonReplay, "the update is of federation %q, not %q", p.Cluster,
			s.Cluster)
	case p.Job != j.Name || p.Round != r.Number || p.Attempt != r.Attempt:
		return refuse(audit.ReasonReplay,
			"the update answers round %d attempt %d of job %q, not round %d attempt %d of job %q",
			p.Round, p.Attempt, p.Job, r.Number, r.Attempt, j.Name)
	case p.Plan != r.Plan:
		return refuse(audit.ReasonReplay, "the update answers another plan of the round")
	case p.Model != r.Start():
		return refuse(audit.ReasonReplay, "the update started from another model than the round's")
	case u.misfit != nil:
		return refuse(audit.ReasonShape, "%w", u.misfit)
	}
	return nil
}
