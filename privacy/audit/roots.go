package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/privacy/seal"
)

// This file defines the audit records for root rotation, certificate renewal and officer admission.
// It also has the checks for these records, which both the coordinators and the log verifier use.

// RootRotated replaces the current root certificate. The new root certifies every coordinator's
// keys.
type RootRotated struct {
	Old [32]byte // SHA-256 of the replaced root's certificate
	// Root is the new root certificate. Cross is a cross-certificate, in which the old root
	// certifies the new one. Both are DER-encoded.
	Root, Cross  []byte
	Coordinators []Certified
	// Retired is true if the rotation also invalidates the certificates that the old root issued to
	// people and nodes. All unused join tokens are then revoked too.
	Retired bool
	TimeMS  int64
}

// Certified holds two new certificates for a coordinator. `Chain` certifies the coordinator's own
// key. `Issuer` certifies the key with which the coordinator issues certificates.
type Certified struct {
	Name   string
	Chain  [][]byte
	Issuer []byte // issuing certificate, DER
}

// CoordinatorRenewed records new certificates that the current root issued for a coordinator's
// existing keys.
type CoordinatorRenewed struct {
	Certified
	TimeMS int64
}

// OfficerAdmitted adds the key of a privacy officer to the federation. The record is signed with
// the root key. If Replaces is set, it identifies an older officer key, which becomes invalid.
type OfficerAdmitted struct {
	Key, Replaces [32]byte // SHA-256 digests of the new and old public keys; Replaces may be zero
	Name          string
	Signature     []byte
}

func (r *RootRotated) visit(v visitor) {
	v.digest(&r.Old)
	v.bytes(&r.Root)
	v.bytes(&r.Cross)
	list(v, &r.Coordinators, func(c *Certified) { c.visit(v) })
	v.bool(&r.Retired)
	v.int(&r.TimeMS)
}

func (c *Certified) visit(v visitor) {
	v.str(&c.Name)
	list(v, &c.Chain, v.bytes)
	v.bytes(&c.Issuer)
}

func (r *CoordinatorRenewed) visit(v visitor) {
	r.Certified.visit(v)
	v.int(&r.TimeMS)
}

func (r *OfficerAdmitted) visit(v visitor) {
	v.digest(&r.Key)
	v.digest(&r.Replaces)
	v.str(&r.Name)
	v.bytes(&r.Signature)
}

// Keys holds a coordinator's two public keys: its own key and the key with which it issues
// certificates.
type Keys struct {
	Key []byte
	// Issuer is nil if the issuing key is unknown. That is the case for the initial coordinators,
	// because the genesis record does not contain their issuing certificates.
	Issuer []byte
}

// CheckRotation checks that the current root certified the new root, and that the new root
// certified the keys of all coordinators. It returns the new root.
func CheckRotation(
	present *x509.Certificate, r *RootRotated, coordinators map[string]Keys,
) (*x509.Certificate, error) {
	if r.Old != sha256.Sum256(present.Raw) {
		return nil, fmt.Errorf("the current root is %s, not %x", seal.Fingerprint(present.Raw), r.Old)
	}
	now := time.UnixMilli(r.TimeMS)
	roots, err := seal.LineageFrom(present).Succeed(r.Cross, r.Root, now)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(coordinators))
	if !slices.EqualFunc(names, r.Coordinators,
		func(name string, c Certified) bool { return c.Name == name }) {
		return nil, fmt.Errorf("the new root must certify exactly the coordinators %v, in this order",
			names)
	}
	for _, c := range r.Coordinators {
		if err := CheckRenewal(roots.Present(), c, coordinators[c.Name], now); err != nil {
			return nil, fmt.Errorf("coordinator %s: %w", c.Name, err)
		}
	}
	return roots.Present(), nil
}

// CheckRenewal verifies a coordinator's renewed certificates. They must be issued by the root, be
// valid at the given time, and certify the coordinator's existing keys. c.Chain must certify its
// identity key (keys.Key). c.Issuer must be a constrained CA certificate for its issuing key
// (keys.Issuer).
func CheckRenewal(root *x509.Certificate, c Certified, keys Keys, now time.Time) error {
	id, err := seal.VerifyChain(c.Chain, root, now)
	if err != nil {
		return err
	}
	if id.Role != seal.RoleCoordinator || id.Name != c.Name || !bytes.Equal(id.Key, keys.Key) {
		return fmt.Errorf("the certificate was issued to %s %s; its name, role or key does not match "+
			"the coordinator: %w",
			id.Role, id.Name, seal.ErrRole)
	}
	if len(c.Chain) != 1 {
		return fmt.Errorf("the certificate chain has %d certificates instead of one: %w",
			len(c.Chain), seal.ErrForeign)
	}
	issues, err := seal.VerifyIssuer(c.Issuer, root, now)
	if err != nil {
		return fmt.Errorf("issuing certificate: %w", err)
	}
	if keys.Issuer != nil && !bytes.Equal(issues, keys.Issuer) || bytes.Equal(issues, keys.Key) {
		return fmt.Errorf("the issuing certificate is not for the coordinator's issuing key: %w",
			seal.ErrRole)
	}
	return nil
}

// CheckOfficer checks that the root signed the admission of an officer's key. The key must be new.
// If it replaces an older key, the older key must still be valid. The `officers` map contains every
// key ever admitted, with the value true if the key is still valid.
func CheckOfficer(root *x509.Certificate, r *OfficerAdmitted, officers map[[32]byte]bool) error {
	counts, known := officers[r.Key]
	switch {
	case counts:
		return fmt.Errorf("officer key %x is already admitted", r.Key)
	case known:
		return fmt.Errorf("officer key %x was replaced and cannot be admitted again", r.Key)
	case r.Key == [32]byte{}:
		return errors.New("the record contains no officer key")
	case r.Replaces != [32]byte{} && !officers[r.Replaces]:
		return fmt.Errorf("key %x is not a current officer key, so it cannot be replaced", r.Replaces)
	}
	return seal.VerifyOfficer(root, r.Key, r.Replaces, r.Name, r.Signature)
}

// Issued returns the public keys in a coordinator's certificates. The issuing certificate may be
// absent.
func Issued(chain [][]byte, issuer []byte) (Keys, error) {
	if len(chain) == 0 {
		return Keys{}, errors.New("the certificate chain is empty")
	}
	own, err := publicKey(chain[0])
	if err != nil || len(issuer) == 0 {
		return Keys{Key: own}, err
	}
	issues, err := publicKey(issuer)
	return Keys{own, issues}, err
}

func publicKey(der []byte) (ed25519.PublicKey, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	key, ok := cert.PublicKey.(ed25519.PublicKey)
	if !ok {
		return nil, fmt.Errorf("the certificate of %s has no Ed25519 key", cert.Subject.CommonName)
	}
	return key, nil
}

func (h *history) rotateRoot(r *RootRotated) error {
	coordinators := map[string]Keys{}
	for name, chain := range h.voters {
		keys, err := Issued(chain, h.issuers[name])
		if err != nil {
			return err
		}
		coordinators[name] = keys
	}
	next, err := CheckRotation(h.root, r, coordinators)
	if err != nil {
		return fmt.Errorf("root rotation: %w", err)
	}
	for _, c := range r.Coordinators {
		h.voters[c.Name], h.issuers[c.Name] = c.Chain, c.Issuer
	}
	if r.Retired {
		h.retireRoot()
	}
	h.root = next
	h.roots = append(h.roots, RootReport{Fingerprint: seal.Fingerprint(next.Raw)})
	return nil
}

// retireRoot invalidates the certificates that the current root issued to people and nodes. It also
// revokes all join tokens that can still be used.
func (h *history) retireRoot() {
	h.roots[len(h.roots)-1].Retired = true
	for _, t := range h.tokens {
		if t.left > 0 {
			t.revoked = true
		}
	}
}

func (h *history) renew(r *CoordinatorRenewed) error {
	chain, ok := h.voters[r.Name]
	if !ok {
		return fmt.Errorf("the certificates of %s were renewed, but it is not a coordinator", r.Name)
	}
	keys, err := Issued(chain, h.issuers[r.Name])
	if err != nil {
		return err
	}
	if err := CheckRenewal(h.root, r.Certified, keys, time.UnixMilli(r.TimeMS)); err != nil {
		return fmt.Errorf("certificate renewal of coordinator %s: %w", r.Name, err)
	}
	if h.revokedCerts[seal.Fingerprint(r.Chain[0])] || h.revokedCerts[seal.Fingerprint(r.Issuer)] {
		return fmt.Errorf("the renewed certificates of coordinator %s include a revoked certificate",
			r.Name)
	}
	h.revokeReplaced(r.Name, r.Certified)
	h.voters[r.Name], h.issuers[r.Name] = r.Chain, r.Issuer
	return nil
}

// revokeReplaced revokes a coordinator's old certificates when they are renewed. It keeps a
// certificate that the renewal does not change.
func (h *history) revokeReplaced(name string, by Certified) {
	if old := h.voters[name][0]; !bytes.Equal(old, by.Chain[0]) {
		h.revokedCerts[seal.Fingerprint(old)] = true
	}
	if old := h.issuers[name]; len(old) > 0 && !bytes.Equal(old, by.Issuer) {
		h.revokedCerts[seal.Fingerprint(old)] = true
	}
}

func (h *history) admitOfficer(r *OfficerAdmitted) error {
	if err := CheckOfficer(h.root, r, h.officers); err != nil {
		return fmt.Errorf("admission of an officer: %w", err)
	}
	if r.Replaces != [32]byte{} {
		h.officers[r.Replaces] = false
	}
	h.officers[r.Key] = true
	return nil
}

// countedOfficers returns the sorted fingerprints of the current officers' keys, excluding those of
// revoked officers.
func (h *history) countedOfficers() []string {
	out := []string{}
	for key, counts := range h.officers {
		if counts && !h.keyRevoked(key) {
			out = append(out, hex.EncodeToString(key[:]))
		}
	}
	slices.Sort(out)
	return out
}

// RootReport describes one of a federation's root certificates in a verification report.
type RootReport struct {
	Fingerprint string `json:"fingerprint"`
	Retired     bool   `json:"retired"`
}
