package intake

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"fmt"
	"io"

	"choir.example/fedavg"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// RefusedError reports that a node's update was rejected as invalid. Resending it will not help.
type RefusedError struct {
	Reason        string // Reason is the kind of incident, such as audit.ReasonSignature.
	Err           error  // the error that is returned to the node
	First, Second []byte // digests of the two updates, if the node sent conflicting ones
}

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

func refuse(reason, format string, args ...any) error {
	return &RefusedError{Reason: reason, Err: fmt.Errorf(format, args...)}
}

// PayloadReader is a function that parses a payload, such as the Scan method of updatecodec.Adder.
type PayloadReader func(r io.Reader, size int64) (*fedavg.Payload, error)

// openedUpdate is a decrypted update whose signatures have been verified.
type openedUpdate struct {
	payload *fedavg.Payload
	signed  *seal.SignedUpdate
	invalid error // non-nil if the payload is invalid and must not be aggregated
}

// ReadEnvelope decrypts and verifies one envelope from a stored batch of updates. It passes the
// decrypted payload to the read callback. It returns the name of the node that sent the update, and
// the update's digest.
func ReadEnvelope(
	s *state.State, keys []*seal.EpochKey, envelope io.Reader, size int64, read PayloadReader,
) (node string, digest state.Digest, err error) {
	u, err := openEnvelope(s, keys, envelope, size, read)
	if err = cmp.Or(err, u.invalid); err != nil {
		return "", digest, err
	}
	return u.payload.Node, u.signed.Digest, nil
}

// openEnvelope decrypts an envelope and passes the payload to the read callback. The payload names
// the node that sent it. openEnvelope verifies the update's two signatures with that node's public
// key.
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
	node := s.Member(p.Node)
	ok := node.Key != nil
	if !ok {
		return u, refuse(audit.ReasonSignature, "the update is from node %q, which is not enrolled",
			p.Node)
	}
	if err := u.signed.Verify(ed25519.PublicKey(node.Key)); err != nil {
		return u, refuse(audit.ReasonSignature, "verify update of node %s: %w", p.Node, err)
	}
	return u, nil
}

// verify checks an entire received envelope against the round r. It does not aggregate the update.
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

// checkRound returns an error unless the update is the given node's update for round r.
func (u openedUpdate) checkRound(
	s *state.State, job string, r *state.Round, node string, h *choirv1.UploadHeader,
) error {
	switch p := u.payload; {
	case p.Node != node:
		return refuse(audit.ReasonSignature, "node %s sent an update that belongs to node %s",
			node, p.Node)
	case !bytes.Equal(u.signed.Digest[:], h.Update):
		return refuse(audit.ReasonEncoding, "the update's digest does not match the digest in the "+
			"upload header")
	case p.Cluster != s.Cluster:
		return refuse(audit.ReasonReplay, "the update is for federation %q, not %q", p.Cluster,
			s.Cluster)
	case p.Job != job || p.Round != r.Number || p.Attempt != r.Attempt:
		return refuse(audit.ReasonReplay,
			"the update is for round %d attempt %d of job %q, not round %d attempt %d of job %q",
			p.Round, p.Attempt, p.Job, r.Number, r.Attempt, job)
	case p.Plan != r.Plan:
		return refuse(audit.ReasonReplay, "the update was computed for a different round plan")
	case p.Model != r.Start():
		return refuse(audit.ReasonReplay, "the update was not computed from the round's starting model")
	case device.IsName(node) && p.Salt == [32]byte{}:
		return refuse(audit.ReasonEncoding, "the update of a device must have a salt")
	case u.invalid != nil:
		return refuse(audit.ReasonShape, "%w", u.invalid)
	}
	return nil
}
