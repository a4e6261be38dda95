package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"time"

	"choir.example/privacy/seal"
)

// This file defines the records for membership changes and for actions on jobs.

// TokenRevoked revokes a token. The token can no longer be used to enrol, and any pending join
// request that used it is cancelled.
type TokenRevoked struct{ ID string }

// NodeRevoked removes a node from the federation: it is no longer invited, and its updates no
// longer count.
type NodeRevoked struct{ Node string }

// PersonRevoked revokes the certificate of an operator, officer or auditor.
type PersonRevoked struct{ Fingerprint [32]byte }

// JoinRequested records a machine's request to become a coordinator, with the public keys that the
// root should certify. A later request with the same token and keys corrects the address.
type JoinRequested struct {
	Token, Name, Address string
	Key, IssuerKey       []byte
	TimeMS               int64
}

// CoordinatorApproved approves a join request and makes the machine a coordinator. The root has
// certified both keys in the request.
type CoordinatorApproved struct {
	Coordinator Coordinator
	// Issuer is the DER certificate with which the new coordinator issues other certificates.
	Issuer []byte
	TimeMS int64
}

// CoordinatorRemoved removes a coordinator. Its certificate becomes invalid.
type CoordinatorRemoved struct{ Name string }

// JobControlled records an action on a job, such as pausing or continuing it. The Rounds field is
// the number of rounds that the action adds. The Spec field is the digest of the job's
// specification after the action. That digest changes only if the number of rounds changes.
type JobControlled struct {
	Job, Action string
	Rounds      uint64
	Spec        [32]byte
}

func (r *TokenRevoked) visit(v visitor) { v.str(&r.ID) }

func (r *NodeRevoked) visit(v visitor) { v.str(&r.Node) }

func (r *PersonRevoked) visit(v visitor) { v.digest(&r.Fingerprint) }

func (r *JoinRequested) visit(v visitor) {
	v.str(&r.Token)
	v.str(&r.Name)
	v.str(&r.Address)
	v.bytes(&r.Key)
	v.bytes(&r.IssuerKey)
	v.int(&r.TimeMS)
}

func (r *CoordinatorApproved) visit(v visitor) {
	r.Coordinator.visit(v)
	v.bytes(&r.Issuer)
	v.int(&r.TimeMS)
}

func (r *CoordinatorRemoved) visit(v visitor) { v.str(&r.Name) }

func (r *JobControlled) visit(v visitor) {
	v.str(&r.Job)
	v.str(&r.Action)
	v.uint(&r.Rounds)
	v.digest(&r.Spec)
}

func (h *history) revokeToken(r *TokenRevoked) error {
	token := h.tokens[r.ID]
	if token == nil || token.revoked {
		return fmt.Errorf("token %s was revoked, but does not exist or was already revoked", r.ID)
	}
	token.revoked = true
	for name, j := range h.joins {
		if j.Token == r.ID {
			delete(h.joins, name)
		}
	}
	return nil
}

func (h *history) revokeNode(r *NodeRevoked) error {
	if h.nodes[r.Node] == nil || h.revoked[r.Node] {
		return fmt.Errorf("node %s was revoked, but is not enrolled or was already revoked", r.Node)
	}
	h.markRevoked(r.Node)
	return nil
}

// markRevoked revokes an enrolled node and its key.
func (h *history) markRevoked(node string) {
	h.revoked[node] = true
	set(&h.revokedKeys, string(h.nodes[node].Key), true)
}

func (h *history) revokePerson(r *PersonRevoked) error {
	fingerprint := hex.EncodeToString(r.Fingerprint[:])
	if h.revokedCerts[fingerprint] {
		return fmt.Errorf("certificate %s was revoked twice", fingerprint)
	}
	h.revokedCerts[fingerprint] = true
	return nil
}

// corrects reports whether r changes only the address of a pending request, which may be nil.
func (r *JoinRequested) corrects(pending *JoinRequested) bool {
	return pending != nil && r.Address != pending.Address && r.Token == pending.Token &&
		bytes.Equal(r.Key, pending.Key) && bytes.Equal(r.IssuerKey, pending.IssuerKey)
}

func (h *history) requestJoin(r *JoinRequested) error {
	switch {
	case r.corrects(h.joins[r.Name]):
		h.joins[r.Name] = r
		return nil
	case h.keys[r.Name] != nil || h.joins[r.Name] != nil:
		return fmt.Errorf("%s requested to join, but is already a coordinator or has a pending request",
			r.Name)
	case len(r.IssuerKey) != ed25519.PublicKeySize || bytes.Equal(r.Key, r.IssuerKey):
		return fmt.Errorf("coordinator %s requested to join without a separate, valid key for its "+
			"issuing certificate", r.Name)
	}
	if err := h.useToken(r.Token, seal.RoleCoordinator, r.Key); err != nil {
		return fmt.Errorf("coordinator %s requested to join with %w", r.Name, err)
	}
	h.joins[r.Name] = r
	return nil
}

// approve checks that the root certified the keys in a coordinator's join request.
func (h *history) approve(r *CoordinatorApproved) error {
	c := r.Coordinator
	asked := h.joins[c.Name]
	if asked == nil || asked.Address != c.Address {
		return fmt.Errorf("coordinator %s was approved, but there is no join request from its "+
			"address, %s",
			c.Name, c.Address)
	}
	if err := CheckApproval(h.root, c.Name, asked.Key, asked.IssuerKey, c.Chain, r.Issuer,
		time.UnixMilli(r.TimeMS)); err != nil {
		return fmt.Errorf("approval of coordinator %s: %w", c.Name, err)
	}
	if h.revokedCerts[seal.Fingerprint(c.Chain[0])] || h.revokedCerts[seal.Fingerprint(r.Issuer)] {
		return fmt.Errorf("coordinator %s was approved with a revoked certificate", c.Name)
	}
	delete(h.joins, c.Name)
	h.keys[c.Name], h.voters[c.Name] = asked.Key, c.Chain
	h.issuers[c.Name] = r.Issuer
	return nil
}

func (h *history) remove(r *CoordinatorRemoved) error {
	if h.keys[r.Name] == nil || len(h.keys) == 1 {
		return fmt.Errorf("coordinator %s was removed, but is not a coordinator, or is the last one",
			r.Name)
	}
	h.revokedCerts[seal.Fingerprint(h.voters[r.Name][0])] = true
	if issuer, ok := h.issuers[r.Name]; ok {
		h.revokedCerts[seal.Fingerprint(issuer)] = true
	}
	delete(h.keys, r.Name)
	delete(h.voters, r.Name)
	delete(h.issuers, r.Name)
	// Discard the coordinator's last epoch number. A future coordinator with the same name will
	// have different keys.
	delete(h.epochs, r.Name)
	return nil
}

// CheckApproval checks the certificates of a newly approved coordinator. They must be valid at the
// given time, and must show that the root certified both keys from the join request:
//
//   - `chain` certifies the coordinator's identity key (`key`).
//   - `issuer` is a constrained CA certificate for the key that issues certificates (`issuerKey`).
func CheckApproval(
	root *x509.Certificate, name string, key, issuerKey []byte, chain [][]byte, issuer []byte,
	now time.Time,
) error {
	return CheckRenewal(root, Certified{name, chain, issuer}, Keys{key, issuerKey}, now)
}
