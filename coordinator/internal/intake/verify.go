package intake

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"fmt"
	"io"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// RefusedError says that a node's update is wrong. Sending it again does not help.
type RefusedError struct {
	Reason        string // one of the audit package's incident reasons
	Err           error  // for the node
	First, Second []byte // digests of two updates that conflict
}

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

func refuse(reason, format string, args ...any) error {
	return &RefusedError{Reason: reason, Err: fmt.Errorf(format, args...)}
}

// PayloadReader reads a payload as updatecodec.Adder's Scan does.
type PayloadReader func(r io.Reader, size int64) (*fedavg.Payload, error)

// openedUpdate is an update that its node has signed.
type openedUpdate struct {
	payload *fedavg.Payload
	signed  *seal.SignedUpdate
	invalid error // why it must not enter a sum
}

// ReadEnvelope decrypts an envelope from a stored batch, passes its payload to read, and verifies
// it. It returns the update's node and digest.
func ReadEnvelope(
	s *state.State, keys []*seal.EpochKey, envelope io.Reader, size int64, read PayloadReader,
) (node string, digest state.Digest, err error) {
	u, err := openEnvelope(s, keys, envelope, size, read)
	if err = cmp.Or(err, u.invalid); err != nil {
		return "", digest, err
	}
	return u.payload.Node, u.signed.Digest, nil
}

// openEnvelope decrypts an envelope, passes its payload to read, and verifies both signatures of
// the node that it names.
func openEnvelope(
	s *state.State, keys []*seal.EpochKey, envelope io.Reader, size int64, read PayloadReader,
) (u openedUpdate, err error) {
	in, err := seal.OpenUpdate(envelope, size, keys...)
	if err == nil {
		u.payload, u.invalid = read(in, in.Size)
		u.signed, err = in.Finish()
	}
	if err != nil {
		return u, refuse(audit.ReasonDecrypt, "open envelope: %w", err)
	}
	p := u.payload
	if p == nil {
		return u, refuse(audit.ReasonEncoding, "%w", u.invalid)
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
func (in *Intake) verify(
	r Round, node string, h *choirv1.UploadHeader, envelope *spooledEnvelope,
) (*Update, error) {
	u := &Update{Node: node, envelope: envelope, keys: in.cfg.Keys, budget: &in.budget,
		Dropped: make(chan struct{})}
	var opened openedUpdate
	err := envelope.read(func(file io.Reader) (err error) {
		opened, err = openEnvelope(r.State, u.keys(), file, envelope.size(),
			u.cachingReader(r.Adder.Scan))
		return err
	})
	if err == nil {
		err = opened.checkRound(r.State, r.Job, r.Round, node, h)
	}
	if err != nil {
		u.DropPlaintext()
		return nil, err
	}
	u.Weight, u.Digest = opened.payload.Weight, opened.signed.Digest
	u.SealedTo = opened.signed.SealedTo
	return u, nil
}

// checkRound refuses an update that is not the node's answer to the round.
func (u openedUpdate) checkRound(
	s *state.State, job string, r *state.Round, node string, h *choirv1.UploadHeader,
) error {
	switch p := u.payload; {
	case p.Node != node:
		return refuse(audit.ReasonSignature, "node %s sent an update of node %s", node, p.Node)
	case !bytes.Equal(u.signed.Digest[:], h.Update):
		return refuse(audit.ReasonEncoding, "the update's digest is not the announced one")
	case p.Cluster != s.Cluster:
		return refuse(audit.ReasonReplay, "the update is of federation %q, not %q", p.Cluster,
			s.Cluster)
	case p.Job != job || p.Round != r.Number || p.Attempt != r.Attempt:
		return refuse(audit.ReasonReplay,
			"the update answers round %d attempt %d of job %q, not round %d attempt %d of job %q",
			p.Round, p.Attempt, p.Job, r.Number, r.Attempt, job)
	case p.Plan != r.Plan:
		return refuse(audit.ReasonReplay, "the update answers another plan of the round")
	case p.Model != r.Start():
		return refuse(audit.ReasonReplay, "the update started from another model than the round's")
	case u.invalid != nil:
		return refuse(audit.ReasonShape, "%w", u.invalid)
	}
	return nil
}
