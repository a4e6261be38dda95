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

// kindWithdrawn is the kind of a Withdrawn record.
const kindWithdrawn Kind = 48

const domainWithdrawal = "choir/withdrawal/v1"

// Withdrawn is an audit record that holds a node's signed statement that it is leaving the
// federation permanently. It has the same effect as a NodeRevoked record. A node may withdraw even
// after it has been revoked.
type Withdrawn struct {
	Cluster, Node string
	TimeMS        int64 // time of the withdrawal, by the node's clock
	Signature     []byte
}

// Kind returns kindWithdrawn.
func (*Withdrawn) Kind() Kind { return kindWithdrawn }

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

// Check verifies that the withdrawal belongs to the given federation and was signed by the node
// that it names. `key` is that node's public key, or nil if the node never enrolled.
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
	h.withdrawn[r.Node] = true
	h.markRevoked(r.Node)
	return nil
}

// WithdrawalMagic is the first line of a WithdrawalReceipt file.
const WithdrawalMagic = "choir-withdrawal-1\n"

// WithdrawalReceipt proves that the coordinators recorded a node's withdrawal. It can be verified
// without the log.
type WithdrawalReceipt struct {
	Root         []byte        // root certificate at the time of the withdrawal
	Coordinators []Coordinator // sorted by name
	Proof        Proof         // inclusion proof of the Withdrawn record
	// TimeMS is the time at which the node received this receipt. Verify checks that the
	// certificates were valid at that time.
	TimeMS int64
}

func (r *WithdrawalReceipt) visit(v visitor) {
	v.bytes(&r.Root)
	list(v, &r.Coordinators, func(c *Coordinator) { c.visit(v) })
	r.Proof.visit(v)
	v.int(&r.TimeMS)
}

// Encode returns the contents of the receipt file.
func (r WithdrawalReceipt) Encode() []byte { return append([]byte(WithdrawalMagic), encode(&r)...) }

// DecodeWithdrawalReceipt decodes the output of WithdrawalReceipt.Encode. It does not verify the
// receipt.
func DecodeWithdrawalReceipt(file []byte) (r WithdrawalReceipt, err error) {
	b, ok := bytes.CutPrefix(file, []byte(WithdrawalMagic))
	if !ok {
		return r, errors.New("the file is not a withdrawal receipt")
	}
	err = decode("withdrawal receipt", b, &r)
	return r, err
}

// Verify checks the receipt and returns the node's withdrawal record. The receipt's coordinators
// must be certified by the root certificate with the given fingerprint. A majority of these
// coordinators must have signed an audit log that contains the withdrawal.
func (r WithdrawalReceipt) Verify(fingerprint string) (*Withdrawn, error) {
	root, err := x509.ParseCertificate(r.Root)
	if err != nil {
		return nil, fmt.Errorf("root certificate of the receipt: %w", err)
	}
	if own := seal.Fingerprint(r.Root); own != fingerprint {
		return nil, fmt.Errorf("the receipt's root is %s, not %s", own, fingerprint)
	}
	roster := Roster{Cluster: root.Subject.CommonName, Coordinators: r.Coordinators}
	record, err := r.Proof.Verify(roster, root, time.UnixMilli(r.TimeMS))
	if err != nil {
		return nil, err
	}
	w, ok := record.(*Withdrawn)
	if !ok {
		return nil, fmt.Errorf("the receipt contains a \"%s\" record, not a withdrawal",
			record.Kind())
	}
	return w, nil
}
