package audit

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"golang.org/x/mod/sumdb/tlog"
)

// Proof is an inclusion proof: it shows that a record is in a log whose head was signed by a
// majority of the coordinators. Verifying it requires a roster, but not the log.
type Proof struct {
	Record []byte
	Leaf   uint64     // index of the record in the log, from 0
	Path   [][32]byte // the audit path of RFC 6962, section 2.1.1, from the leaf to the root
	Head   Head
}

// Prove returns a proof that the record at index leaf is among the records covered by the log head
// h. h must be a head of this log, but need not be the latest one.
func (l Log) Prove(leaf uint64, h Head) (Proof, error) {
	if h.Size > l.Size() || leaf >= h.Size {
		return Proof{}, fmt.Errorf("cannot create an inclusion proof for record %d: the log head "+
			"covers %d records, and the log has %d",
			leaf, h.Size, l.Size())
	}
	path, err := tlog.ProveRecord(int64(h.Size), int64(leaf), l)
	if err != nil {
		return Proof{}, fmt.Errorf("prove record %d: %w", leaf, err)
	}
	p := Proof{Record: l.Record(leaf), Leaf: leaf, Head: h}
	for _, hash := range path {
		p.Path = append(p.Path, hash)
	}
	return p, nil
}

func (p *Proof) visit(v visitor) {
	v.bytes(&p.Record)
	v.uint(&p.Leaf)
	list(v, &p.Path, v.digest)
	p.Head.visit(v)
}

// Encode returns the proof's canonical encoding.
func (p Proof) Encode() []byte { return encode(&p) }

// DecodeProof decodes the output of Proof.Encode. It does not verify the proof.
func DecodeProof(b []byte) (Proof, error) {
	var p Proof
	err := decode("proof", b, &p)
	return p, err
}

// Verify checks the proof and returns the decoded record. The caller must already have verified the
// roster r. A majority of its coordinators must have signed the head, with certificates that were
// issued by the root and are valid at the given time.
func (p Proof) Verify(r Roster, root *x509.Certificate, now time.Time) (Record, error) {
	if err := r.checkHead(p.Head, root, now); err != nil {
		return nil, err
	}
	var path tlog.RecordProof
	for _, hash := range p.Path {
		path = append(path, hash)
	}
	// Sizes that overflow int64 become negative, which CheckRecord rejects.
	err := tlog.CheckRecord(path, int64(p.Head.Size), p.Head.Root, int64(p.Leaf),
		tlog.RecordHash(p.Record))
	if err != nil {
		return nil, fmt.Errorf("record %d is not in the log of %d records: %w", p.Leaf, p.Head.Size, err)
	}
	return Decode(p.Record)
}

// checkHead checks that a majority of the coordinators in the roster signed a head. It ignores
// signatures with expired certificates, and signatures from signers outside the roster, such as
// coordinators that joined later.
func (r Roster) checkHead(h Head, root *x509.Certificate, now time.Time) error {
	switch {
	case h.Cluster != r.Cluster:
		return fmt.Errorf("the log head belongs to federation %q, not %q", h.Cluster, r.Cluster)
	case !ascending(h.Signatures, func(s Signature) string { return s.Signer }):
		return errors.New("the log head's signers are not sorted or contain duplicates")
	}
	message := h.Message()
	var reasons []error
	for _, sig := range h.Signatures {
		if err := r.checkSigner(sig, DomainHead, message, root, now); err != nil {
			reasons = append(reasons, fmt.Errorf("signature of %s: %w", sig.Signer, err))
		}
	}
	if signed, majority := len(h.Signatures)-len(reasons), len(r.Coordinators)/2+1; signed < majority {
		reasons = append([]error{fmt.Errorf("log head of %d records: %d of %d coordinators signed, but "+
			"a majority is %d",
			h.Size, signed, len(r.Coordinators), majority)}, reasons...)
		return errors.Join(reasons...)
	}
	return nil
}
