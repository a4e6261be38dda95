package rounds

import (
	"bytes"
	"crypto/ed25519"
	"fmt"

	"choir.example/coordinator/state"
	"choir.example/internal/job/encoding"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// VerifiedUpdate is an update that passed every check on receipt.
type VerifiedUpdate struct {
	Payload  *encoding.Payload
	Digest   state.Digest
	envelope []byte // as received, kept until the batch is on a quorum
	SealedTo func(recipients []string) bool
	Dropped  chan struct{} // closed if the batch was not committed here; the node then sends again
	leave    func()        // frees its place in the collector; may be nil
}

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

// openEnvelope decrypts an envelope and verifies both signatures of the node that it names.
func (rs *Rounds) openEnvelope(
	s *state.State, adder encoding.Adder, envelope []byte,
) (*VerifiedUpdate, error) {
	signed, err := openBy(rs.epochs,
		func(k *seal.EpochKey) (*seal.SignedUpdate, error) { return seal.DecryptUpdate(envelope, k) })
	if err != nil {
		return nil, refuse(audit.ReasonDecrypt, "open envelope: %w", err)
	}
	p, err := adder.Decode(signed.Payload)
	if err != nil {
		return nil, refuse(audit.ReasonEncoding, "%w", err)
	}
	node, ok := s.Nodes[p.Node]
	if !ok {
		return nil, refuse(audit.ReasonSignature, "the update names node %q, which is not enrolled",
			p.Node)
	}
	if err := signed.Verify(ed25519.PublicKey(node.Key)); err != nil {
		return nil, refuse(audit.ReasonSignature, "verify update of node %s: %w", p.Node, err)
	}
	return &VerifiedUpdate{Payload: p, Digest: signed.Digest, envelope: envelope,
		SealedTo: signed.SealedTo,
		Dropped:  make(chan struct{})}, nil
}

// verify checks a received envelope against the round that it answers.
func (rs *Rounds) verify(
	s *state.State, j *state.Job, r *state.Round, adder encoding.Adder, node string,
	h *choirv1.UploadHeader, envelope []byte,
) (*VerifiedUpdate, error) {
	u, err := rs.openEnvelope(s, adder, envelope)
	if err != nil {
		return nil, err
	}
	p := u.Payload
	switch {
	case p.Node != node:
		return nil, refuse(audit.ReasonSignature, "node %s sent an update of node %s", node, p.Node)
	case !bytes.Equal(u.Digest[:], h.Update):
		return nil, refuse(audit.ReasonEncoding, "the update's digest is not the announced one")
	case p.Cluster != s.Cluster:
		return nil, refuse(audit.ReasonReplay, "the update is of federation %q, not %q", p.Cluster,
			s.Cluster)
	case p.Job != j.Name || p.Round != r.Number || p.Attempt != r.Attempt:
		return nil, refuse(audit.ReasonReplay,
			"the update answers round %d attempt %d of job %q, not round %d attempt %d of job %q",
			p.Round, p.Attempt, p.Job, r.Number, r.Attempt, j.Name)
	case p.Plan != r.Plan:
		return nil, refuse(audit.ReasonReplay, "the update answers another plan of the round")
	case p.Model != r.Model:
		return nil, refuse(audit.ReasonReplay, "the update started from another model than the round's")
	}
	if err := adder.Check(p); err != nil {
		return nil, refuse(audit.ReasonShape, "%w", err)
	}
	return u, nil
}
