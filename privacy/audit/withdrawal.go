package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/seal"
)

// KindWithdrawn is the kind of a Withdrawn.
const KindWithdrawn Kind = 48

const domainWithdrawal = "choir/withdrawal/v1"

// Withdrawn is a node's own statement that it leaves the federation for good. It has the effect of
// NodeRevoked, and may follow that.
type Withdrawn struct {
	Cluster, Node string
	TimeMS        int64 // by the node's clock
	Signature     []byte
}

// Kind returns KindWithdrawn.
func (*Withdrawn) Kind() Kind { return KindWithdrawn }

func (r *Withdrawn) visit(v visitor) {
	r.statement(v)
	v.bytes(&r.Signature)
}

func (r *Withdrawn) statement(v visitor) {
	v.str(&r.Cluster)
	v.str(&r.Node)
	v.int(&r.TimeMS)
}

func (r *Withdrawn) message() []byte {
	var w canon.Writer
	r.statement(&writer{&w})
	return w.Buf
}

// Sign signs the statement with the node's key.
func (r *Withdrawn) Sign(key ed25519.PrivateKey) {
	r.Signature = seal.Sign(key, domainWithdrawal, r.message())
}

// Check checks that a node of the federation signed it. key is nil if no such node has enrolled.
func (r *Withdrawn) Check(cluster string, key []byte) error {
	if r.Cluster != cluster || !seal.Verify(key, domainWithdrawal, r.message(), r.Signature) {
		return fmt.Errorf("node %.64q is not enrolled with the key that signed its withdrawal", r.Node)
	}
	return nil
}

func (h *history) withdraw(r *Withdrawn) error {
	if err := r.Check(h.genesis.Cluster, h.members().NodeKey(r.Node)); err != nil {
		return err
	}
	if h.withdrawn[r.Node] {
		return fmt.Errorf("node %s has withdrawn twice", r.Node)
	}
	if h.withdrawn == nil {
		h.withdrawn = map[string]bool{}
	}
	h.withdrawn[r.Node], h.revoked[r.Node] = true, true
	return nil
}

// WithdrawalMagic is the first line of a file with a WithdrawalReceipt.
const WithdrawalMagic = "choir-withdrawal-1\n"

// WithdrawalReceipt shows, without the log, that the coordinators have recorded a withdrawal.
type WithdrawalReceipt struct {
	Root         []byte        // the root's certificate at that time
	Coordinators []Coordinator // sorted by name
	Proof        Proof         // of the Withdrawn
	TimeMS       int64         // when the node got it; certificates are judged at that time
}

func (r *WithdrawalReceipt) visit(v visitor) {
	v.bytes(&r.Root)
	list(v, &r.Coordinators, func(c *Coordinator) { c.visit(v) })
	r.Proof.visit(v)
	v.int(&r.TimeMS)
}

// Encode returns the receipt as a file.
func (r WithdrawalReceipt) Encode() []byte { return append([]byte(WithdrawalMagic), encode(&r)...) }

// DecodeWithdrawalReceipt reads what Encode wrote. It verifies nothing.
func DecodeWithdrawalReceipt(file []byte) (r WithdrawalReceipt, err error) {
	b, ok := bytes.CutPrefix(file, []byte(WithdrawalMagic))
	if !ok {
		return r, errors.New("this is not the receipt of a withdrawal")
	}
	err = decode("receipt of a withdrawal", b, &r)
	return r, err
}

// Verify returns the withdrawal if the root with that fingerprint certified the coordinators, and a
// majority of them signed a log that has it.
func (r WithdrawalReceipt) Verify(fingerprint string) (*Withdrawn, error) {
	root, err := x509.ParseCertificate(r.Root)
	if err != nil {
		return nil, fmt.Errorf("its root: %w", err)
	}
	if own := seal.Fingerprint(r.Root); own != fingerprint {
		return nil, fmt.Errorf("its root is %s, not %s", own, fingerprint)
	}
	roster := Roster{Cluster: root.Subject.CommonName, Coordinators: r.Coordinators}
	record, err := r.Proof.Verify(roster, root, time.UnixMilli(r.TimeMS))
	if err != nil {
		return nil, err
	}
	w, ok := record.(*Withdrawn)
	if !ok {
		return nil, fmt.Errorf("it proves another record: %s", record.Kind())
	}
	return w, nil
}
